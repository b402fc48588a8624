import * as z from "zod";

/** An id is part of a znode's name, so it has no slash, dot or `@`. */
export const idSchema = z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/);

/** The keys that the admin API can change. Give a new key a default, because the stored documents lack it. */
export const settingsSchema = z.object({
  source: z.string().min(1),
  reportEverySeconds: z.int().min(1).max(86_400).default(3_600),
});

/** The generation distinguishes a tenant from a removed tenant that had the same id. It never changes. */
export const documentSchema = settingsSchema.extend({ generation: z.uuid() });

export type Tenant = Readonly<z.output<typeof documentSchema> & { id: string }>;

/** Returns undefined if the data is not JSON. Every schema of this file rejects that value. */
export function decode(data: Uint8Array | null): unknown {
  try {
    return JSON.parse(Buffer.from(data ?? []).toString());
  } catch {
    return undefined;
  }
}
