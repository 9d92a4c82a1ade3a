/** The three sizes of the `commands` and `interfaces` scenarios. */
import { createPrng } from '../../src/common/prng.js';

export const SIZE_NAMES = ['small', 'medium', 'large'] as const;
export type SizeName = (typeof SIZE_NAMES)[number];

/** The small size comes last, since its few elements do not make Node.js compile a handler. */
export const RUN_ORDER: readonly SizeName[] = ['medium', 'large', 'small'];

/** Numbers of elements, with ten times between them. The large one is 20,000 to 23,900. */
export function sizesOf(seed: number): Record<SizeName, number> {
  const small = 200 + createPrng(seed).below(40);
  return { small, medium: 10 * small, large: 100 * small };
}

export const sizedName = (name: string, size: string): string => `${name} (${size})`;

export function describeSizes(seed: number): string {
  const [small, medium, large] = Object.values(sizesOf(seed)).map((n) => n.toLocaleString('en-US'));
  return `Seed ${seed} gives sizes of ${small}, ${medium} and ${large} elements.`;
}
