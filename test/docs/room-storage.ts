/** The storage of the sample "One owner for each key". It rejects the token of an earlier owner. */
export class RoomStorage {
  readonly #rooms = new Map<string, { token: bigint; content: string }>();

  contentOf(name: string): string {
    return this.#rooms.get(name)?.content ?? "";
  }

  /** Returns the room's content after the request, or undefined if the request is rejected. */
  handle(method: string | undefined, { searchParams }: URL, body: string): string | undefined {
    const name = searchParams.get("name") ?? "";
    const token = BigInt(searchParams.get("token") ?? 0);
    if (token < (this.#rooms.get(name)?.token ?? 0n)) return undefined;
    const content = method === "PUT" ? body : this.contentOf(name);
    this.#rooms.set(name, { token, content });
    return content;
  }
}
