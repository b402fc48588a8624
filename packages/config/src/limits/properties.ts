import { DecodedSize, sizes } from "@quorate/core/internal";

/** The library allocates an object for each line and each escape. @throws LimitError */
export function assertPropertiesWithinLimits(text: string): void {
  const size = new DecodedSize();
  for (const costly = /\r\n?|[\n\\]/g; costly.test(text); ) size.add(sizes.object);
}
