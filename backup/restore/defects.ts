/** The reasons why restored data is known to be incomplete. Their names are stored. Pure. */

const texts = {
  emptyTables: "the rows of some tables are missing",
  drillFailed: "a drill of this data has failed",
  drillDiffered: "a drill of this data has found other rows than a member had",
  damaged: "the backup is damaged",
  settings: "the replay could not use all of the primary's settings",
} as const;

export type Defect = keyof typeof texts;

export const defects = Object.keys(texts) as Defect[];

export function describeDefect(defect: Defect): string {
  return texts[defect];
}
