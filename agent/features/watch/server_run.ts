/** Tracks the current mysqld process, and how the previous one ended. */
export class ServerRun {
  #state: "new" | "answered" | "closing" = "new";
  #killed = false;

  /** Whether it has responded. If so, a refused connection means that it is shutting down. */
  get answered(): boolean {
    return this.#state !== "new";
  }

  /**
   * Whether the previous process ended abruptly, without a shutdown. False if this agent did not
   * see it end.
   */
  get killed(): boolean {
    return this.#killed;
  }

  answers(): void {
    this.#state = "answered";
  }

  /** The server refused a connection. */
  refuses(): void {
    if (this.answered) this.#state = "closing";
  }

  ended(): void {
    this.#killed = this.#state === "answered";
    this.#state = "new";
  }

  /** Resets what is known about the current process. */
  forget(): void {
    this.#state = "new";
  }
}
