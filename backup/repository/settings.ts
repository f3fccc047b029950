/** The settings of a repository. They hold paths and commands, never a secret. */

export interface S3Location {
  readonly kind: "s3";
  readonly endpoint: string;
  readonly region: string;
  readonly bucket: string;
  /** The bucket is part of the host name instead of the path. */
  readonly virtualHosted: boolean;
  readonly caFile: string | null;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly credentials: { readonly file: string } | { readonly command: string };
}

export type Location = { readonly kind: "directory"; readonly path: string } | S3Location;

export interface RepositorySettings {
  readonly location: Location;
  /** An age identity file; null stores the data unencrypted. */
  readonly keyFile: string | null;
  /** 0 is unlimited. */
  readonly bytesPerSecond: number;
}

/** The settings as they are written in the configuration or on the command line. Empty means unset. */
export interface RepositoryOptions {
  readonly url: string;
  readonly s3Endpoint: string;
  readonly s3Region: string;
  readonly s3VirtualHosted?: boolean;
  readonly s3CaFile?: string;
  readonly s3CredentialsFile: string;
  readonly s3CredentialsCommand: string;
  readonly keyFile: string;
  readonly bandwidthMegabytes: number;
}

/** `s3://bucket/a/b`. The groups are the bucket and `/a/b`. */
const s3Url = /^s3:\/\/([a-z0-9][a-z0-9.-]{1,62})((?:\/[\w-][\w.-]*)*)\/?$/;

/** The first problem of the options, as the key that has it and its fix; null if there is none. */
export function optionsProblem(
  options: RepositoryOptions,
): { readonly key: string; readonly fix: string } | null {
  const { url, s3Endpoint, s3CredentialsFile, s3CredentialsCommand } = options;
  if (/^\/[^/]/.test(url)) return null;
  if (!s3Url.test(url)) {
    return { key: "url", fix: "must be an absolute directory or s3://BUCKET/PREFIX" };
  }
  const endpoint = URL.parse(s3Endpoint);
  if (endpoint === null || !/^https?:$/.test(endpoint.protocol) || endpoint.username !== "") {
    return { key: "s3-endpoint", fix: "must be a URL such as https://s3.example.com" };
  }
  if (options.s3VirtualHosted && /^[\d.]+$|^\[/.test(endpoint.hostname)) {
    return { key: "s3-virtual-hosted", fix: "needs a host name in s3-endpoint, not an IP address" };
  }
  return (s3CredentialsFile === "") === (s3CredentialsCommand === "")
    ? { key: "s3-credentials-file", fix: "or s3-credentials-command must be set, but not both" }
    : null;
}

export function settingsOf(options: RepositoryOptions): RepositorySettings {
  const problem = optionsProblem(options);
  if (problem !== null) throw new Error(`Invalid repository: ${problem.key} ${problem.fix}`);
  const [, bucket, path = ""] = s3Url.exec(options.url) ?? [];
  const { s3CredentialsFile: file, s3CredentialsCommand: command } = options;
  return {
    location: bucket === undefined
      ? { kind: "directory", path: options.url.replace(/\/+$/, "") }
      : {
        kind: "s3",
        endpoint: options.s3Endpoint.replace(/\/+$/, ""),
        region: options.s3Region,
        bucket,
        virtualHosted: options.s3VirtualHosted ?? false,
        caFile: options.s3CaFile || null,
        prefix: path === "" ? "" : `${path.slice(1)}/`,
        credentials: file === "" ? { command } : { file },
      },
    keyFile: options.keyFile === "" ? null : options.keyFile,
    bytesPerSecond: options.bandwidthMegabytes * 2 ** 20,
  };
}

export function describeLocation(location: Location): string {
  if (location.kind === "directory") return location.path;
  return `s3://${location.bucket}/${location.prefix}`.replace(/\/$/, "");
}

/** Without a slash at the end. */
export function bucketUrl({ endpoint, bucket, virtualHosted }: S3Location): string {
  return virtualHosted ? endpoint.replace("://", `://${bucket}.`) : `${endpoint}/${bucket}`;
}
