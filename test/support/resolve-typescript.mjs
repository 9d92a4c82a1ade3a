/** Lets Node.js run the sources as they are, whose imports name `.js` files for `.ts` ones. */
import { existsSync } from 'node:fs';
// @ts-expect-error The types are those of Node.js 20.
import { registerHooks } from 'node:module';

registerHooks({
  /** @type {(specifier: string, context: { parentURL?: string }, next: Function) => unknown} */
  resolve(specifier, context, next) {
    if (!/^\..*\.js$/.test(specifier) || context.parentURL === undefined)
      return next(specifier, context);
    const source = new URL(specifier.replace(/\.js$/, '.ts'), context.parentURL);
    return next(existsSync(source) ? source.href : specifier, context);
  },
});
