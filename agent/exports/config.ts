/** Parsing, describing and editing the configuration. */
export {
  countProblems,
  describeConfigMessage,
  describeFinding,
  type DetailedConfig,
  type FileFindings,
  findingsOf,
  type FoundConfig,
  nearestName,
  parseConfig,
  readConfigText,
} from "../base/config/config.ts";
export { formatValue, withUnit } from "../base/config/config_key.ts";
export { downgradeValues, editSetting, readWanted } from "../base/config/config_edit.ts";
export {
  displayName,
  findSetting,
  keyNames,
  retiredKeys,
  sectionNames,
  settings,
} from "../base/config/config_schema.ts";
export {
  type Config,
  fastElectionMsWithVip,
  repositorySettings,
  standardTiming,
  workDirectoryOf,
} from "../base/config/config_shape.ts";
export { curlyQuoted, readValue, unicodeSpace } from "../base/config/config_typing.ts";
export {
  agentPort,
  type Endpoint,
  formatEndpoint,
  isIpv4,
  isIpv6,
  isLoopback,
  isWildcard,
  parseEndpoint,
  withPort,
} from "../base/config/endpoint.ts";
export { decodeFileText, hasReplacementCharacters } from "../base/config/file_text.ts";
export {
  describeChange,
  describeEffect,
  describeWaiting,
  type EffectiveSetting,
  effectiveSettings,
  RunningConfig,
} from "../base/config/running_config.ts";
export { Secret } from "../base/config/secret.ts";
