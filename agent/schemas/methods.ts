/**
 * Every RPC method of an agent: who may call it, whether it changes anything, and the schemas of its
 * parameters and result. Handlers (`serve.ts`) and callers (`calls.ts`) are typed from this table.
 */
import * as v from "valibot";
import { offerSchema } from "../../backup/physical/clone/offer.ts";
import { settingsSchema as fixedSettingsSchema } from "../../backup/physical/fixed_settings.ts";
import { cloneSetupSchema } from "../../backup/rebuild/clone_setup.ts";
import { inventorySchema } from "../../backup/physical/inventory.ts";
import {
  objectsParams,
  objectsSchema,
  targetsParams,
  targetsSchema,
} from "../../backup/restore/table_names.ts";
import * as adoption from "./adoption.ts";
import * as release from "./release.ts";
import * as restart from "./restart.ts";
import { nodeReplicationSchema } from "./replication.ts";
import * as backup from "./backup.ts";
import { checkupParams, diagnosticsSchema, proofSchema } from "./checks.ts";
import * as errant from "./errant.ts";
import * as auth from "./auth.ts";
import { nodeStatusSchema } from "./status.ts";
import * as sites from "./sites.ts";
import * as tls from "./tls.ts";
import * as warm from "./warm.ts";
import * as verify from "./verify.ts";
import { type DeepReadonly, isRecord } from "../../lib/json.ts";
import * as cluster from "./cluster.ts";
import * as fetching from "./fetch.ts";
import * as jobs from "./jobs.ts";
import * as join from "./join.ts";
import * as mysql from "./mysql.ts";
import * as node from "./node.ts";
import * as objects from "./objects.ts";
import { followParams, subjectOf } from "./runs.ts";
import * as sender from "./sender.ts";
import * as certificate from "./server_certificate.ts";
import { transportSchema } from "./membership.ts";
import * as standby from "./standby.ts";
import * as settings from "./settings.ts";
import { type Decoded, decodeKeys, encodeKeys } from "./released_keys.ts";
import { readsMessageSchema } from "./reads.ts";

/** In ascending order. "admin" is the role of the cluster secret; no token has it. */
export const accessRoles = ["viewer", "operator", "site", "admin"] as const;

export type AccessRole = typeof accessRoles[number];

export interface MethodAccess {
  /** The lowest role that may call the method. */
  readonly role: AccessRole;
  /** True if a call is written to the audit log. */
  readonly changes: boolean;
  /** The parameters contain a secret: they are encrypted in transit, and never logged or quoted. */
  readonly confidential?: boolean;
  /** Its work may outlast a call; see `runs.ts`. */
  readonly slow?: boolean;
}

function withAccess(access: MethodAccess) {
  return <P extends v.GenericSchema, R extends v.GenericSchema>(params: P, result: R) => {
    return { ...access, params, result };
  };
}

const read = withAccess({ role: "viewer", changes: false });
/** A read that is expensive, or reveals who did what. */
const inspect = withAccess({ role: "operator", changes: false });
const change = withAccess({ role: "operator", changes: true });
/** A change that a standby cluster may request. */
const site = withAccess({ role: "site", changes: true });
/** A change that could reveal a secret or the data, run a command as root, or lose transactions. */
const admin = withAccess({ role: "admin", changes: true });
/** Routine traffic between agents, and probes that connect to an address that the caller chooses. */
const internal = withAccess({ role: "admin", changes: false });

/** A method whose work may outlast a call. Callers use `callSlow`. */
function slow<Method extends MethodAccess>(method: Method) {
  return { ...method, slow: true as const };
}

/** A result whose released keys have other names in the code, for handlers and callers alike. */
function renamed<R extends v.GenericSchema>(result: R) {
  const decoded = v.transform((value: v.InferOutput<R>) => decodeKeys(value));
  return Object.assign(v.pipe(result, decoded), { renamed: true });
}

/** No parameters, or a result that callers ignore. */
const none = v.unknown();
/** What was done, as lines for the operator. */
const report = renamed(v.object({ sentences: v.array(v.string()) }));

export const methods = {
  // A token needs the role of the method that it follows.
  "run.follow": inspect(followParams, v.unknown()),

  // The envelope has its own version and decoder, in raft.ts.
  "raft.message": internal(v.unknown(), v.unknown()),
  "raft.mayLead": internal(none, none),
  "raft.prepareStop": internal(
    v.object({ node: v.string() }),
    v.object({ loweredTo: v.nullable(v.number()) }),
  ),
  "raft.successors": read(none, renamed(cluster.successorsSchema)),
  "raft.tryToLeader": change(none, report),
  "raft.enable": change(none, report),
  "raft.disable": change(cluster.disableParams, report),
  "raft.pause": change(cluster.pauseParams, report),
  "raft.orderSwitchover": change(cluster.scheduleParams, cluster.scheduledSchema),
  "raft.cancelSwitchover": change(none, cluster.cancelledSchema),

  "node.ping": read(none, none),
  "node.status": read(none, renamed(nodeStatusSchema)),
  "node.introduce": read(none, cluster.introductionSchema),
  "node.history": read(none, node.historySchema),
  "node.log": read(node.logParams, node.logPageSchema),
  "node.settings": read(none, node.settingsSchema),
  "node.takenBack": read(none, node.rewindsSchema),
  "node.samples": read(none, v.object({ samples: v.array(node.sampleSchema) })),
  "node.vip": read(none, v.object({ held: v.boolean() })),
  "node.probeLinks": internal(none, node.linkRoundsSchema),
  "node.vipConnections": internal(node.connectionsParams, none),
  "node.readConnections": internal(node.connectionsParams, none),
  "node.reads": internal(readsMessageSchema, readsMessageSchema),
  "node.variables": read(none, v.record(v.string(), v.string())),
  "node.checkup": read(checkupParams, diagnosticsSchema),
  "node.replication": read(none, nodeReplicationSchema),
  "node.reload": change(none, node.reloadedSchema),
  "node.dismissReaders": change(none, report),
  "node.switch": change(node.switchParams, report),
  "node.tryWebhooks": change(none, node.webhookTestSchema),
  "node.set": admin(node.setParams, node.setSchema),
  "node.configure": { ...admin(node.configureParams, node.configuredSchema), confidential: true },
  "node.admit": internal(cluster.admitParams, cluster.admissionSchema),
  "node.visit": internal(cluster.visitParams, cluster.visitSchema),
  "node.dismiss": internal(v.object({ user: v.string() }), none),

  "tls.hello": internal(none, tls.helloSchema),
  "tls.status": read(none, tls.statusSchema),
  "tls.setMode": admin(tls.setModeParams, none),
  "tls.storeCa": { ...admin(tls.caParams, none), confidential: true },
  "secret.step": { ...admin(tls.secretStepParams, none), confidential: true },
  "certificate.exchange": internal(certificate.exchangeParams, certificate.reportSchema),
  "certificate.transport": read(certificate.transportParams, transportSchema),
  "password.read": internal(none, v.object({ passwords: v.nullable(v.array(v.string())) })),
  "password.step": {
    ...admin(settings.passwordStepParams, settings.passwordStepSchema),
    confidential: true,
  },

  "variables.read": internal(settings.readParams, settings.memberVariablesSchema),
  "variables.results": internal(none, settings.resultsSchema),
  "variables.check": internal(settings.checkParams, none),
  "variables.write": admin(settings.writeParams, settings.memberVariablesSchema),

  "objects.identify": internal(none, objects.identitySchema),
  "objects.read": slow(internal(objects.readParams, objects.readingSchema)),
  "objects.compare": slow(inspect(objects.compareParams, objects.reportSchema)),
  "objects.define": internal(objects.defineParams, objects.definedSchema),
  "objects.copy": admin(objects.copyParams, none),

  "warm.pages": internal(warm.pagesParams, warm.pagesSchema),
  "warm.ranges": internal(warm.rangesParams, warm.rangesSchema),
  "warm.measure": slow(change(none, warm.progressSchema)),
  "warm.start": slow(change(none, warm.progressSchema)),

  "join.status": read(none, join.statusSchema),
  "join.invite": { ...admin(join.inviteParams, join.invitedSchema), confidential: true },
  "join.finish": admin(none, v.object({ changed: v.boolean() })),

  "cluster.examine": read(none, proofSchema),
  "cluster.survey": read(none, renamed(cluster.failoverInventorySchema)),
  "cluster.planAdd": internal(cluster.planAddParams, renamed(cluster.addPlanSchema)),
  "cluster.add": slow(admin(cluster.addParams, report)),
  "cluster.addIdle": admin(cluster.nodesParams, report),
  "cluster.remove": admin(cluster.removeParams, report),
  "cluster.removeIdle": admin(cluster.nodesParams, report),
  "cluster.change": admin(cluster.changeParams, renamed(cluster.changedSchema)),
  "cluster.setAccess": change(cluster.accessParams, cluster.accessResultSchema),
  "cluster.suspendWrites": admin(none, none),
  "cluster.failover": admin(cluster.failoverParams, renamed(none)),
  "cluster.fetch": slow(change(none, fetching.outcomesSchema)),
  // Only for the previous release; see `previous_release.ts`.
  "cluster.fetched": read(none, none),
  "logs.find": slow(internal(fetching.findParams, fetching.foundSchema)),
  "logs.read": internal(fetching.readParams, fetching.chunkSchema),

  "standby.position": { ...site(standby.positionParams, standby.positionSchema), changes: false },

  "mysql.errorLog": inspect(none, v.object({ path: v.string(), lines: v.array(v.string()) })),
  "mysql.start": slow(change(none, mysql.doneSchema)),
  "mysql.shutdown": slow(change(mysql.shutdownParams, mysql.doneSchema)),
  "mysql.kill": change(mysql.shutdownParams, report),
  "mysql.hold": change(mysql.holdParams, report),
  "mysql.release": change(mysql.releaseParams, report),
  "mysql.prestop": admin(mysql.prestopParams, report),
  "mysql.setGlobal": admin(mysql.setGlobalParams, report),
  "restart.inspect": inspect(restart.inspectParams, restart.inspectionSchema),
  "restart.removals": inspect(v.object({}), restart.removalsSchema),
  "user.list": read(none, mysql.accountsSchema),
  "user.change": { ...admin(mysql.accountChangeParams, report), confidential: true },

  "site.follow": { ...admin(sites.sourceParams, jobs.jobNumberSchema), confidential: true },
  "site.promote": admin(sites.promoteParams, sites.promotedSchema),
  "site.forget": admin(none, none),
  "site.saved": inspect(none, sites.savedSchema),
  "site.verified": admin(verify.upstreamResultParams, none),
  "site.prepare": site(sites.prepareParams, sites.preparedSchema),
  "site.demote": {
    ...site(sites.demoteParams, v.object({ executed: v.string() })),
    confidential: true,
  },

  "backup.status": read(backup.statusParamsSchema, backup.backupStatusSchema),
  "backup.test": slow({
    ...admin(backup.testParamsSchema, backup.testedSchema),
    confidential: true,
  }),
  "backup.start": change(backup.startParamsSchema, backup.startedSchema),

  "jobs.list": read(none, renamed(jobs.jobListSchema)),
  "jobs.read": read(jobs.readParams, renamed(jobs.jobPageSchema)),
  "jobs.submit": change(jobs.submitParams, jobs.jobNumberSchema),
  "jobs.cancel": change(jobs.cancelParams, jobs.jobNumberSchema),

  "errant.report": read(errant.reportParams, errant.reportSchema),
  "errant.tables": read(errant.tablesParams, errant.tablesSchema),
  "errant.commit": change(errant.commitParams, errant.commitSchema),
  "errant.clear": change(errant.clearParams, errant.reportSchema),

  "verify.tables": slow(inspect(...verify.operations.tables)),
  "verify.describe": slow(inspect(...verify.operations.describe)),
  "verify.digests": slow(inspect(...verify.operations.digests)),
  "verify.position": slow(inspect(...verify.operations.position)),
  "verify.split": slow(inspect(...verify.operations.split)),
  "verify.snapshot": slow(inspect(...verify.operations.snapshot)),
  "verify.checksums": slow(inspect(...verify.operations.checksums)),
  "verify.lock": slow(change(...verify.operations.lock)),
  "verify.unlock": slow(inspect(...verify.operations.unlock)),
  "verify.close": inspect(verify.closeParams, none),
  "verify.report": inspect(verify.reportParams, verify.reportSchema),
  "verify.record": admin(verify.recordParams, none),
  "verify.request": internal(none, verify.requestResult),
  "verify.waive": admin(none, none),

  "copy.size": slow(
    internal(none, v.object({ bytes: v.nullable(v.pipe(v.number(), v.minValue(0))) })),
  ),
  "copy.settings": internal(none, fixedSettingsSchema),
  "copy.inventory": slow(internal(none, inventorySchema)),
  "copy.tables": slow(internal(none, v.object({ packed: v.string() }))),
  "copy.recentInventory": internal(none, v.object({ inventory: v.nullable(inventorySchema) })),
  "copy.cloneSetup": internal(none, cloneSetupSchema),
  "copy.targets": internal(targetsParams, targetsSchema),
  "copy.objects": internal(objectsParams, objectsSchema),
  "copy.position": internal(
    v.object({ bound: v.exactOptional(v.boolean()) }),
    v.object({ executed: v.string(), owned: v.string(), bound: v.exactOptional(v.string()) }),
  ),
  "copy.offer": slow(site(none, offerSchema)),
  "copy.checked": admin(verify.checkedParams, none),
  "copy.admit": admin(none, none),
  "backup.check": internal(sender.checkParams, sender.checkedSchema),
  "backup.send": slow(admin(sender.sendParams, sender.sentSchema)),

  "token.list": internal(none, auth.tokenListSchema),
  "token.sync": internal(auth.syncParams, auth.syncSchema),
  "token.create": admin(auth.createParams, auth.tokenListSchema),
  "token.expire": admin(auth.expireParams, auth.tokenListSchema),
  "token.revoke": admin(auth.revokeParams, auth.tokenListSchema),
  "dashboard.link": admin(
    v.object({ user: v.pipe(v.string(), v.maxLength(64)), viewer: v.boolean() }),
    v.object({
      url: v.string(),
      role: v.picklist(auth.tokenRoles),
      minutes: v.number(),
      /** Only a browser on the agent's host may open it. */
      isLocal: v.optional(v.boolean()),
    }),
  ),
  "audit.read": inspect(auth.auditParams, auth.auditPageSchema),
  "undo.record": admin(auth.undoRecordParams, none),

  "adoption.step": admin(adoption.stepSchema, adoption.stepResultSchema),
  "gtid.violations": read(none, adoption.violationsSchema),
  "gtid.anonymous": read(none, adoption.anonymousSchema),
  "gtid.step": admin(adoption.gtidStepSchema, release.changeReportSchema),
  "release.inspect": read(none, release.inspectionSchema),
  "release.probe": internal(release.probeParamsSchema, release.probeSchema),
  "release.detach": admin(release.planParamsSchema, none),
  "release.step": admin(release.stepParamsSchema, release.changeReportSchema),
  "release.finish": admin(release.planParamsSchema, none),
};

type Table = typeof methods;

export type MethodName = keyof Table;
/** The parameters as a caller sends them. */
export type Input<M extends MethodName> = DeepReadonly<v.InferInput<Table[M]["params"]>>;
/** The parameters as the handler receives them, with defaults filled in. */
export type Params<M extends MethodName> = v.InferOutput<Table[M]["params"]>;
/** The result as the handler returns it. */
export type Returned<M extends MethodName> = DeepReadonly<
  Table[M]["result"] extends { renamed: boolean } ? Decoded<v.InferInput<Table[M]["result"]>>
    : v.InferInput<Table[M]["result"]>
>;
/** The result as the caller receives it. */
export type Result<M extends MethodName> = v.InferOutput<Table[M]["result"]>;

export type Report = DeepReadonly<v.InferOutput<typeof report>>;

/** The methods whose result is a list of lines for the operator. */
export type ReportingMethod = {
  [M in MethodName]: Result<M> extends { messages: readonly string[] } ? M : never;
}[MethodName];

export type SlowMethod = {
  [M in MethodName]: Table[M] extends { slow: true } ? M : never;
}[MethodName];

/** A method with its parameters. */
export interface MethodCall<M extends MethodName> {
  readonly method: M;
  readonly params: Input<M>;
}

/** The result as it is sent. */
export function encodeResult(method: MethodName, result: unknown): unknown {
  return "renamed" in methods[method].result ? encodeKeys(result) : result;
}

export function isMethod(name: string): name is MethodName {
  return Object.hasOwn(methods, name);
}

/** A method that is missing from the table needs the cluster secret and is audited. */
export function accessOf(name: string): MethodAccess {
  return isMethod(name) ? methods[name] : { role: "admin", changes: true, confidential: true };
}

/** The lowest role that may make this call. */
export function roleFor(method: string, params: unknown): AccessRole {
  const subject = accessOf(subjectOf(method, params));
  return (subject.slow ? subject : accessOf(method)).role;
}

export function isChange(method: string, params: unknown): boolean {
  // Every run of doctor may ask whether the configuration could be edited.
  if (method === "node.configure" && isRecord(params) && params.write === false) {
    return !isRecord(params.files) || Object.keys(params.files).length > 0;
  }
  if (method === "mysql.prestop" && isRecord(params)) return params.pid !== mysql.noProcess;
  return accessOf(method).changes;
}
