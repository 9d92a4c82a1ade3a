/**
 * Branded primitives prevent mix-ups such as passing a term where a log index is expected. Create
 * them with the validators in `ids.ts`.
 */
declare const brand: unique symbol;

export type Brand<T, Name extends string> = T & { readonly [brand]: Name };
