/** Lets Node.js run the sources as they are, whose imports name `.js` files for `.ts` ones. */
import { existsSync } from 'node:fs';
import { registerHooks } from 'node:module';

registerHooks({
  resolve(specifier, context, next) {
    if (!/^\..*\.js$/.test(specifier) || context.parentURL === undefined)
      return next(specifier, context);
    const source = new URL(specifier.replace(/\.js$/, '.ts'), context.parentURL);
    return next(existsSync(source) ? source.href : specifier, context);
  },
});
