/** Unsigned 32-bit numbers in a file, of which a fixed number of pages is in memory. Pure. */

export interface PageFile {
  /** Fills `bytes`, with zeros for a page that was never written. */
  read(offset: number, bytes: Uint8Array): void;
  write(offset: number, bytes: Uint8Array): void;
}

interface Frame {
  readonly numbers: Uint32Array;
  readonly bytes: Uint8Array;
  page: number;
  isChanged: boolean;
}

const pageBytes = 4_096;
const recentFrames = 1_024;
const pageNumbers = pageBytes / Uint32Array.BYTES_PER_ELEMENT;

export class NumberPages {
  readonly #file: PageFile;
  readonly #framesMax: number;
  /** They are reused in rotation. */
  readonly #frames: Frame[] = [];
  readonly #byPage = new Map<number, Frame>();
  /** By the low bits of the page: the frame that was used last. It may have another page by now. */
  readonly #recent = Array<Frame | undefined>(recentFrames).fill(undefined);
  #loads = 0;
  #allocated = 0;

  constructor(file: PageFile, cacheBytes: number) {
    this.#file = file;
    this.#framesMax = Math.ceil(cacheBytes / pageBytes);
  }

  /** Returns the address of the first of `count` zeros. */
  allocate(count: number): number {
    this.#allocated += count;
    return this.#allocated - count;
  }

  at(address: number): number {
    return this.#frameOf(address).numbers[address % pageNumbers]!;
  }

  set(address: number, number: number): void {
    const frame = this.#frameOf(address);
    frame.numbers[address % pageNumbers] = number;
    frame.isChanged = true;
  }

  #frameOf(address: number): Frame {
    const page = Math.floor(address / pageNumbers);
    const slot = page % recentFrames;
    const recent = this.#recent[slot];
    if (recent?.page === page) return recent;
    return this.#recent[slot] = this.#byPage.get(page) ?? this.#load(page);
  }

  #load(page: number): Frame {
    const frame = this.#frames[this.#loads % this.#framesMax] ??= emptyFrame();
    if (frame.isChanged) this.#file.write(frame.page * pageBytes, frame.bytes);
    frame.isChanged = false;
    this.#byPage.delete(frame.page);
    frame.page = -1;
    this.#file.read(page * pageBytes, frame.bytes);
    frame.page = page;
    this.#byPage.set(page, frame);
    this.#loads++;
    return frame;
  }
}

function emptyFrame(): Frame {
  const numbers = new Uint32Array(pageNumbers);
  return { numbers, bytes: new Uint8Array(numbers.buffer), page: -1, isChanged: false };
}
