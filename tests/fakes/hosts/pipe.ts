/** A standard stream of a fake process. Its buffer has no limit. */
import { Buffer } from "node:buffer";

export class Pipe {
  /** All that has been written. */
  text = "";
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  #isOpen = true;
  readonly readable = new ReadableStream<Uint8Array>({
    start: (controller) => void (this.#controller = controller),
    cancel: () => void (this.#isOpen = false),
  });

  write(data: string | Uint8Array): void {
    const bytes = Buffer.from(data);
    this.text += bytes;
    if (this.#isOpen) this.#controller.enqueue(bytes);
  }

  close(): void {
    if (this.#isOpen) this.#controller.close();
    this.#isOpen = false;
  }
}
