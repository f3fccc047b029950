/** The entry point: logs in, then shows the dashboard. */
import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Whoami } from "../agent/api/schemas.ts";
import { errorText, type Login, LoginContext, request, ResponseError } from "./api.ts";
import { App } from "./app.tsx";
import { endSession, forgetSession, initialSession, logIn } from "./session.ts";
import { applyStoredTheme } from "./theme.tsx";
import { Command, Problem } from "./widgets.tsx";

const expired = "The session has ended or its token was revoked. Log in again.";

interface LoggedOut {
  readonly problem: string;
  /** Repeats a logout that has failed. */
  readonly onRetry?: () => void;
}

function Root() {
  const [state, setState] = useState<{ login: Login } | LoggedOut | null>(null);
  const start = async (pending: Promise<string | null>) => {
    let session: string | null = null;
    try {
      session = await pending;
      if (session === null) return setState({ problem: "" });
      setState({ login: { session, ...await request<Whoami>("/api/v1/whoami", { session }) } });
    } catch (error) {
      const refused = error instanceof ResponseError && error.status === 401;
      if (refused && session !== null) expire(session);
      else setState({ problem: errorText(error) });
    }
  };
  const expire = (session: string) => {
    forgetSession(session);
    setState({ problem: expired });
  };
  const logOut = (session: string) => {
    setState(null);
    endSession(session).then(() => setState({ problem: "" }), (error) => {
      const problem = `Other tabs may still be logged in. ${errorText(error)}`;
      setState({ problem, onRetry: () => logOut(session) });
    });
  };
  useEffect(() => {
    start(initialSession());
    // A login link that is pasted into an open tab changes only the fragment.
    addEventListener("hashchange", () => {
      if (location.hash.startsWith("#login=")) start(initialSession());
    });
  }, []);
  if (state === null) return null;
  if ("problem" in state) {
    return <LoginPage {...state} onToken={(token) => start(logIn({ token }))} />;
  }
  const { session } = state.login;
  return (
    <LoginContext.Provider value={state.login}>
      <App onLogOut={() => logOut(session)} onExpired={() => expire(session)} />
    </LoginContext.Provider>
  );
}

function LoginPage(
  { problem, onRetry, onToken }: LoggedOut & { readonly onToken: (token: string) => void },
) {
  const [token, setToken] = useState("");
  return (
    <main>
      <form
        class="card stack narrow"
        onSubmit={(event) => {
          event.preventDefault();
          onToken(token.trim());
        }}
      >
        <h1>Log in to xenon</h1>
        {problem !== "" && <Problem>{problem}</Problem>}
        {onRetry && <button type="button" onClick={onRetry}>Log out again</button>}
        <p>Run this on a member and open the link that it prints:</p>
        <Command text="xenon ui" />
        <label>
          Or enter an access token
          <input
            type="password"
            required
            autocomplete="off"
            onInput={(event) => setToken(event.currentTarget.value)}
          />
        </label>
        <button type="submit" class="main">Log in</button>
      </form>
    </main>
  );
}

applyStoredTheme();
render(<Root />, document.body);
