/** The interface through which rebuild, backup and restore reach the file system. */

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** File system operations. Only trees inside a job's own directory can be removed. */
export interface Directories {
  /** Entry names; null if the directory does not exist. */
  list(directory: string): Promise<readonly string[] | null>;
  /** With all symbolic links resolved; null if the path does not exist. */
  realPath(path: string): Promise<string | null>;
  /** Moves one entry to another directory on the same file system. */
  move(name: string, from: string, to: string): Promise<void>;
  /** Renames a file that the job created. */
  rename(from: string, to: string): Promise<void>;
  /** Copies one entry recursively to another file system, and syncs it. */
  copy(name: string, from: string, to: string): Promise<void>;
  /** Syncs a directory's entries to disk. A missing directory is ignored. */
  sync(directory: string): Promise<void>;
  /** Creates a directory unless it exists. */
  make(directory: string, owner: Owner): Promise<void>;
  /** Like `make`, but exclusive: false if the directory exists. */
  makeNew(directory: string, owner: Owner): Promise<boolean>;
  owner(path: string): Promise<Owner | null>;
  /** The owner of a new data directory: the named user, or else the agent's user. */
  ownerNamed(user: string | undefined): Promise<Owner>;
  /** Changes ownership recursively. */
  give(directory: string, owner: Owner): Promise<void>;
  write(path: string, text: string, owner: Owner): Promise<void>;
  read(path: string): Promise<string | null>;
  /** A missing file is ignored. */
  removeFile(path: string): Promise<void>;
  /** Refuses any path outside a job's own directory. */
  removeTree(path: string): Promise<void>;
  freeBytes(directory: string): Promise<number>;
  /** The disk space that these entries of a directory occupy. */
  usedBytes(directory: string, names: readonly string[]): Promise<number>;
  /** The device ID of a directory; null if the path is missing, a file or a symbolic link. */
  device(path: string): Promise<number | null>;
}
