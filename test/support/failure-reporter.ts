/**
 * Writes the errors of each test file to test-results/FILE/failures.txt. They include the seeds of
 * the simulator and of fast-check. With FAIL_ON_SKIP, a skipped test also fails the run, unless it
 * belongs to another tier.
 */
import type { Reporter, SerializedError, TestCase, TestModule, Vitest } from 'vitest/node';
import { FAIL_ON_SKIP, keepResult } from '../../scripts/lib/test-results.js';

function formatError({ message, stack = '', diff, cause }: SerializedError): string {
  const parts = [!stack.includes(message) && message, stack, diff];
  return [...parts, cause && `Caused by: ${formatError(cause)}`].filter(Boolean).join('\n');
}

function keepErrors(dir: string, title: string, errors: readonly SerializedError[] = []): void {
  const heading = `${new Date().toISOString()} ${title}`;
  for (const error of errors)
    keepResult(`${dir}/failures.txt`, `${heading}\n${formatError(error)}\n\n`);
}

export default class FailureReporter implements Reporter {
  #tagsFilter: readonly string[] = [];

  onInit({ config }: Vitest): void {
    this.#tagsFilter = config.tagsFilter ?? [];
  }

  /** Vitest reports the tests that `--tags-filter` excludes as skipped. */
  #isInOtherTier({ tags }: TestCase): boolean {
    return this.#tagsFilter.includes(tags.includes('nightly') ? '!nightly' : 'nightly');
  }

  onTestModuleEnd(module: TestModule): void {
    const { relativeModuleId: file, children } = module;
    keepErrors(file, file, module.errors());
    for (const suite of children.allSuites()) keepErrors(file, suite.fullName, suite.errors());
    for (const test of children.allTests('failed'))
      keepErrors(file, test.fullName, test.result().errors);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    keepErrors('unhandled', 'Unhandled error', unhandled);
    if (!FAIL_ON_SKIP) return;
    for (const test of modules.flatMap(({ children }) => [...children.allTests('skipped')])) {
      if (this.#isInOtherTier(test)) continue;
      console.error(`Must not be skipped: ${test.module.relativeModuleId} > ${test.fullName}`);
      process.exitCode = 1;
    }
  }
}
