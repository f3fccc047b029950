/** The periodic work on a repository: the search for damage, retention, merging and indexing. */
import { messageOf } from "../../lib/text.ts";
import { type Catalog, type Damage, isReadable, withDamage } from "../repository/catalog.ts";
import { hasIndex } from "../repository/catalog_index.ts";
import { CatalogReader, findDamage, storeDirectoryOf } from "../repository/catalog_reader.ts";
import { markMonthly, removeItems, removeLeftovers, renew } from "../repository/expire.ts";
import { ownHistories } from "../repository/ownership.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { reservedBackups } from "../repository/reservations.ts";
import { expiryOf, noExpiry, replacedIn, type RetentionPolicy } from "../repository/retention.ts";
import { type MergeGroup, mergeGroups } from "./merge_plan.ts";
import { mergeSegments } from "./merge.ts";

/** A long backlog of merging must not hold up retention. */
const mergingMs = 10 * 60_000;

export interface MaintenanceOptions {
  /** The one that this cluster writes. */
  readonly history: number;
  readonly policy: RetentionPolicy;
  readonly now: number;
  /** The same moment by the clock of the storage, if that is known. */
  readonly storeNow?: number | undefined;
}

export interface Maintained {
  readonly damage: Damage;
  /** The names of the deleted backups. */
  readonly expired: readonly string[];
  /** The first failure. The steps after it still ran. */
  readonly error: string | null;
  /** More is left to merge. */
  readonly behind: boolean;
}

export function maintain(repository: Repository, options: MaintenanceOptions): Promise<Maintained> {
  return new Maintenance(repository, options).run();
}

class Maintenance {
  readonly #repository: Repository;
  readonly #options: MaintenanceOptions;
  readonly #reader: CatalogReader;
  readonly #startedAt = performance.now();
  readonly #elapsedMs = () => performance.now() - this.#startedAt;
  /** Objects with wrong content, which a listing does not reveal, by the name of their segment. */
  readonly #corrupt = new Map<string, string>();
  #error: string | null = null;
  #behind = false;

  constructor(repository: Repository, options: MaintenanceOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#reader = new CatalogReader(repository);
  }

  /** Two large catalogs do not fit in the heap, so each stays within the method that reads it. */
  async run(): Promise<Maintained> {
    // A full repository may refuse the file until retention has run. The last step reports a failure.
    await this.#addFirstIndex().catch(() => {});
    const { damage, expired } = await this.#expireAndMerge();
    if (this.#corrupt.size > 0) await this.#step("merge binary logs", () => this.#removeReplaced());
    await this.#step("renew the oldest records", () => renew(this.#repository, this.#options.now));
    await this.#step("update the index", () => this.#reader.updateIndex());
    // A second search lists every object again, so it only shows which damage has been deleted.
    const wasIntact = damage.objects.length === 0 && this.#corrupt.size === 0;
    return {
      damage: wasIntact ? damage : (await this.#inspect()).damage,
      expired,
      error: this.#error,
      behind: this.#behind,
    };
  }

  /** The other steps can take many minutes, during which each command would read every record. */
  async #addFirstIndex(): Promise<void> {
    if (!await hasIndex(this.#repository.store)) await this.#reader.updateIndex();
  }

  async #expireAndMerge(): Promise<Pick<Maintained, "damage" | "expired">> {
    const repository = this.#repository;
    const options = this.#options;
    const { now, storeNow } = options;
    const { catalog, damage } = await this.#inspect();
    const history = catalog.histories.find(({ number }) => number === options.history);
    const own = history === undefined ? new Set<number>() : ownHistories(catalog, history, now);
    const isOwn = (item: { readonly history: number }) => own.has(item.history);
    const clocks = { now, storeNow, elapsedMs: this.#elapsedMs };
    const reserved = await reservedBackups(repository, catalog, clocks);
    const { expired, monthly } = history === undefined
      ? noExpiry
      : expiryOf(catalog, { ...options, history, reserved });
    const obsolete = new Set([...replacedIn(catalog, now).filter(isOwn), ...expired]);
    const deleted = await this.#step("delete expired objects", async () => {
      // In a full repository, the marks can be written only after the deletions.
      const isMarked = await markMonthly(repository, monthly).then(() => true, () => false);
      await removeItems(repository, obsolete);
      await removeLeftovers(repository, catalog, {
        ...clocks,
        shared: own.size < catalog.histories.length,
      });
      if (!isMarked) await markMonthly(repository, monthly);
    });
    await this.#step("upgrade the format", () => repository.upgradeFormat());
    // Without deletions, merging would only add objects.
    if (deleted) {
      const segments = catalog.segments.filter((segment) =>
        isOwn(segment) && !obsolete.has(segment)
      );
      await this.#merge({ ...catalog, segments });
    }
    return {
      damage,
      expired: expired.filter((item) => deleted && "directory" in item).map(({ name }) => name),
    };
  }

  async #inspect(): Promise<{ readonly catalog: Catalog; readonly damage: Damage }> {
    const listed = await this.#reader.read();
    const { names, objects } = await findDamage(this.#repository, listed);
    const damage = {
      names: [...names, ...this.#corrupt.keys()],
      objects: [...objects, ...this.#corrupt.values()],
    };
    return { catalog: withDamage(listed, damage), damage };
  }

  async #merge(catalog: Catalog): Promise<void> {
    const repository = this.#repository;
    const endsAt = performance.now() + mergingMs;
    const segments = catalog.segments.filter((segment) =>
      isReadable(segment, repository.recipients)
    );
    const planned = mergeGroups({ ...catalog, segments }, this.#options);
    // What remains of a group with a corrupt segment.
    const groups: MergeGroup[] = [];
    for (const group of [planned, groups].values().flatMap((source) => source)) {
      this.#behind = performance.now() > endsAt;
      if (this.#behind) return;
      await this.#step("merge binary logs", async () => {
        try {
          await mergeSegments(repository, group, () => this.#options.now + this.#elapsedMs());
        } catch (error) {
          if (!(error instanceof DamagedObject)) throw error;
          const at = group.findIndex((segment) => error.key.startsWith(storeDirectoryOf(segment)));
          if (at < 0) throw error;
          this.#corrupt.set(group[at]!.name, error.key);
          for (const [first, ...rest] of [group.slice(0, at), group.slice(at + 1)]) {
            if (first !== undefined && rest.length > 0) groups.push([first, ...rest]);
          }
        }
      });
    }
  }

  /** The archiver uploads a damaged segment again. Once it has, the segment is removed. */
  async #removeReplaced(): Promise<void> {
    const { catalog } = await this.#inspect();
    const replaced = replacedIn(catalog, this.#options.now).filter(({ name }) =>
      this.#corrupt.has(name)
    );
    await removeItems(this.#repository, replaced);
    for (const { name } of replaced) this.#corrupt.delete(name);
  }

  async #step(action: string, work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      this.#error ??= `cannot ${action}: ${messageOf(error)}`;
      return false;
    }
  }
}
