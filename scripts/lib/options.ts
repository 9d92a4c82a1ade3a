/** Command-line parsing shared by the scripts. Usage errors exit with code 2. */
import { type ParseArgsConfig, parseArgs } from 'node:util';

export function exitWithUsage(usage: string, message: string): never {
  console.error(`${message}\nusage: ${usage}`);
  process.exit(2);
}

/** Parses `process.argv`. Prints `usage` and exits on `--help` or an invalid argument. */
export function parseOptions<const T extends NonNullable<ParseArgsConfig['options']>>(
  usage: string,
  options: T,
) {
  if (process.argv.includes('--help')) {
    console.log(`usage: ${usage}`);
    process.exit(0);
  }
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return exitWithUsage(usage, (error as Error).message);
  }
}

/** Parses the value of `--flag` as a whole number of at least `min`. */
export function parseInteger(usage: string, flag: string, text: string, min = 0): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
  const bound = min > 0 ? ` of at least ${min}` : '';
  return exitWithUsage(usage, `--${flag} must be a whole number${bound}, not '${text}'`);
}

/** Resolves the comma-separated value of `--only`. Unknown names are usage errors. */
export function selectByName<T extends { readonly name: string }>(
  usage: string,
  scenarios: readonly T[],
  only: string,
): T[] {
  return only
    .split(',')
    .map(
      (name) =>
        scenarios.find((scenario) => scenario.name === name) ??
        exitWithUsage(usage, `Unknown scenario '${name}'. Use --list to see the scenarios.`),
    );
}

/**
 * Removes the first argument from `process.argv`, so that the script that it selects can parse the
 * others. Prints `usage` and exits unless that argument is one of `names`.
 */
export function takeSubcommand(usage: string, names: readonly string[]): string {
  const name = process.argv[2];
  if (name === undefined || name.startsWith('-')) {
    parseOptions(usage, {});
    exitWithUsage(usage, 'The name is missing.');
  }
  if (!names.includes(name)) exitWithUsage(usage, `Unknown name '${name}'.`);
  process.argv.splice(2, 1);
  return name;
}
