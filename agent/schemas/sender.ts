/** Parameters and results of the RPC methods by which a donor streams an XtraBackup over ssh. */
import * as v from "valibot";

const wordLengthMax = 255;
const pathLengthMax = 4_096;
const messageLengthMax = 4_096;
const parallelMax = 256;

const word = v.pipe(v.string(), v.minLength(1), v.maxLength(wordLengthMax));
const path = v.pipe(v.string(), v.maxLength(pathLengthMax), v.regex(/^\/[^\p{Cc}]*$/u));
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const message = v.pipe(v.string(), v.maxLength(messageLengthMax));

/** The ssh login of the receiving host, and the directory of xbstream there. */
export const destinationSchema = v.object({
  user: word,
  host: word,
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
  toolFolder: path,
});

/** `backup.check`. */
export const checkParams = v.object({ destination: destinationSchema });
/** The run of `backup.send` is the transfer, and its progress is the bytes sent. */
export const sendParams = v.object({
  /** Names the transfer in the donor's log. */
  id: word,
  destination: destinationSchema,
  target: path,
  parallel: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(parallelMax)),
  throttle: count,
});

/** What blocks a transfer, and the donor's XtraBackup version; null if it is not installed. */
export const checkedSchema = v.object({
  problems: v.pipe(v.array(message), v.readonly()),
  toolVersion: v.nullable(message),
  /** Those of the problems that name old data on the donor. */
  keptData: v.optional(v.pipe(v.array(message), v.readonly())),
});
/** For the optional keys, see backup/physical/xtrabackup/sending.ts. */
export const sentSchema = v.variant("state", [
  v.object({ state: v.literal("done"), bytes: count, checksums: v.string() }),
  v.object({
    state: v.literal("failed"),
    because: message,
    retry: v.exactOptional(v.picklist(["same", "other", "any"])),
    damaged: v.exactOptional(message),
  }),
]);

export type Destination = Readonly<v.InferOutput<typeof destinationSchema>>;
export type SendRequest = Readonly<v.InferOutput<typeof sendParams>>;
export type Checked = Readonly<v.InferOutput<typeof checkedSchema>>;
export type Sent = Readonly<v.InferOutput<typeof sentSchema>>;
