/** The entry point: logs in, then shows the dashboard. */
import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Whoami } from "../agent/api/schemas.ts";
import { errorText, type Login, LoginContext, request, ResponseError } from "./api.ts";
import { App } from "./app.tsx";
import { initialSession, logIn, storeSession } from "./session.ts";
import { applyStoredTheme } from "./theme.tsx";
import { Command, Problem } from "./widgets.tsx";

const expired = "The session has expired or its token was revoked. Log in again.";

function Root() {
  const [state, setState] = useState<{ login: Login } | { problem: string } | null>(null);
  const start = async (pending: Promise<string | null>) => {
    let session: string | null = null;
    try {
      session = await pending;
      if (session === null) return setState({ problem: "" });
      setState({ login: { session, ...await request<Whoami>("/api/v1/whoami", { session }) } });
    } catch (error) {
      const refused = session !== null && error instanceof ResponseError && error.status === 401;
      if (refused) logOut(expired);
      else setState({ problem: errorText(error) });
    }
  };
  const logOut = (problem: string) => {
    storeSession(null);
    setState({ problem });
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
    return <LoginPage problem={state.problem} onToken={(token) => start(logIn({ token }))} />;
  }
  return (
    <LoginContext.Provider value={state.login}>
      <App onLogOut={() => logOut("")} onExpired={() => logOut(expired)} />
    </LoginContext.Provider>
  );
}

function LoginPage(
  { problem, onToken }: { readonly problem: string; readonly onToken: (token: string) => void },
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
