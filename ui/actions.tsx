/** Operator actions. Each shows its dry run, and can be confirmed only if the dry run passed. */
import { type ComponentChildren, createContext } from "preact";
import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { ActionResult, Job } from "../agent/api/schemas.ts";
import { errorText, LoginContext, request, ResponseError, useResource } from "./api.ts";
import { JobState } from "./jobs.tsx";
import { Loaded, Problem, State } from "./widgets.tsx";
import { sentence } from "./names.ts";

export interface Action {
  readonly title: string;
  readonly description: string;
  /** Below /api/v1. */
  readonly path: string;
  readonly confirm: string;
  readonly fields: readonly Field[];
  /** Puts the names of the fields in place of the command's options in an agent's message. */
  readonly reword?: (message: string) => string;
  /** The request body for the values of the fields. */
  readonly body: (values: Values) => Readonly<Record<string, unknown>>;
}

interface Field {
  readonly name: string;
  readonly label: string;
  /** Pairs of value and label, the default first. Without them the field takes text. */
  readonly choices?: readonly (readonly [string, string])[];
}

type Values = Readonly<Record<string, string>>;
type Outcome = Pick<ActionResult, "ok" | "messages"> & Partial<Pick<ActionResult, "job" | "plan">>;

/** A dry run starts after this pause in typing. */
const typingMs = 250;
const jobRefreshMs = 1_000;

/** The last dry run of each path. That of a rebuild is a job, and an agent runs one at a time. */
const dryRuns = new Map<string, Promise<unknown>>();

type SetAction = (update: (open: Action | null) => Action | null) => void;

const OpenAction = createContext<SetAction | null>(null);

/** Holds the dialog above the pages, so that it stays open while the cluster changes. */
export function ActionProvider(
  { enabled, children }: { readonly enabled: boolean; readonly children: ComponentChildren },
) {
  const [action, setAction] = useState<Action | null>(null);
  return (
    <OpenAction.Provider value={enabled ? setAction : null}>
      {children}
      {action !== null && <ActionDialog action={action} onClose={() => setAction(null)} />}
    </OpenAction.Provider>
  );
}

/** Renders nothing for a viewer, or while the data is stale. */
export function ActionButton({ action }: { readonly action: Action }) {
  const open = useContext(OpenAction);
  // The choices of its open dialog follow the cluster.
  useEffect(() => {
    open?.((shown) =>
      shown?.title === action.title && shown.confirm === action.confirm ? action : shown
    );
  }, [JSON.stringify(action.fields)]);
  return open && <button type="button" onClick={() => open(() => action)}>{action.title}…</button>;
}

function ActionDialog(
  { action, onClose }: { readonly action: Action; readonly onClose: () => void },
) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { values, setValues, dryRun, result, confirm, repeat } = useAction(action);
  const hasFailed = result !== "running" && (result ?? dryRun)?.ok === false;
  const enabled = useContext(OpenAction) !== null;
  useEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog ref={dialog} class="card" aria-labelledby="action-title" onClose={onClose}>
      <div class="stack">
        <h2 id="action-title">{action.title}</h2>
        <p class="muted">{action.description}</p>
        {result === null && action.fields.map((field) => (
          <FieldInput
            key={field.name}
            field={field}
            value={values[field.name] ?? ""}
            onValue={(value) => setValues({ ...values, [field.name]: value })}
          />
        ))}
        <div aria-live="polite">
          <Progress dryRun={dryRun} result={result} />
        </div>
        <div class="row end buttons">
          <button type="button" onClick={() => dialog.current?.close()}>
            {result === null ? "Cancel" : "Close"}
          </button>
          {hasFailed && <button type="button" onClick={repeat}>Repeat the dry run</button>}
          {result === null && (
            <button type="button" class="main" disabled={!enabled || !dryRun?.ok} onClick={confirm}>
              {action.confirm}
            </button>
          )}
        </div>
      </div>
    </dialog>
  );
}

function Progress(
  { dryRun, result }: { dryRun: Outcome | null; result: Outcome | "running" | null },
) {
  if (result === "running") return <p>Running…</p>;
  if (result?.job) return <StartedJob {...result.job} />;
  if (result !== null) return <Report outcome={result} passed="Done" failed="Failed" />;
  if (dryRun === null) return <p>Running the dry run…</p>;
  return <Report outcome={dryRun} passed="Dry run passed" failed="Dry run failed" />;
}

/** The request only starts the job, so the job's own state is the result. */
function StartedJob({ node, number }: NonNullable<ActionResult["job"]>) {
  const path = `/nodes/${encodeURIComponent(node)}/jobs/${number}`;
  const resource = useResource<{ job: Job }>(path, jobRefreshMs);
  const isRunning = (resource.data?.job.state ?? "running") === "running";
  return (
    <div class="stack tight">
      <Loaded resource={resource}>{({ job }) => <JobState job={job} />}</Loaded>
      {isRunning && <p class="note muted">Closing this dialog does not stop the job.</p>}
    </div>
  );
}

function useAction({ path, fields, body, reword = (message) => message }: Action) {
  const { session } = useContext(LoginContext);
  const [values, setValues] = useState<Values>(() =>
    Object.fromEntries(fields.map(({ name, choices }) => [name, choices?.[0]?.[0] ?? ""]))
  );
  const [checked, setChecked] = useState<{ values: Values; outcome: Outcome } | null>(null);
  const [result, setResult] = useState<Outcome | "running" | null>(null);
  const post = (dryRun: boolean, plan?: Outcome["plan"]): Promise<Outcome> =>
    request<Outcome>(`/api/v1${path}`, { session, body: { ...body(values), ...plan, dryRun } })
      .catch((error) => {
        const uncertain = !dryRun && !(error instanceof ResponseError);
        const advice = uncertain
          ? ["The action may have run. Check the state of the cluster."]
          : [];
        return { ok: false, messages: [...errorText(error).split("\n"), ...advice] };
      })
      .then((outcome) => ({ ...outcome, messages: outcome.messages.map(reword) }));
  useEffect(() => {
    let current = true;
    const check = async (earlier: unknown) => {
      await earlier;
      const outcome = current && await post(true);
      if (current && outcome) setChecked({ values, outcome });
    };
    const timer = setTimeout(() => {
      dryRuns.set(path, check(dryRuns.get(path)));
    }, checked === null ? 0 : typingMs);
    return () => {
      current = false;
      clearTimeout(timer);
    };
  }, [values]);
  const dryRun = checked?.values === values ? checked.outcome : null;
  const confirm = async () => {
    setResult("running");
    setResult(await post(false, dryRun?.plan));
  };
  const repeat = () => {
    setResult(null);
    setValues({ ...values });
  };
  return { values, setValues, dryRun, result, confirm, repeat };
}

function FieldInput(
  { field: { label, choices }, value, onValue }: {
    readonly field: Field;
    readonly value: string;
    readonly onValue: (value: string) => void;
  },
) {
  const onInput = ({ currentTarget }: { currentTarget: { value: string } }) =>
    onValue(currentTarget.value);
  return (
    <label>
      {label}
      {choices === undefined
        ? <input value={value} maxLength={200} onInput={onInput} />
        : (
          <select value={value} onInput={onInput}>
            {choices.map(([value, text]) => <option key={value} value={value}>{text}</option>)}
          </select>
        )}
    </label>
  );
}

function Report(
  { outcome: { ok, messages }, passed, failed }: {
    readonly outcome: Outcome;
    readonly passed: string;
    readonly failed: string;
  },
) {
  return (
    <div class="stack tight">
      {ok ? <State tone="ok">{passed}</State> : <Problem>{failed}</Problem>}
      {messages.map((message) => <p key={message}>{sentence(message)}</p>)}
    </div>
  );
}
