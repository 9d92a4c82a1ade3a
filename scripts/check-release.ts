/**
 * `npm run check release`: the package checks, and the nightly and long tiers.
 *
 * @see CONTRIBUTING.md#release-checks
 */
import { listReleaseChecks } from './release/checks.js';
import { runResumable } from './release/command.js';

runResumable('release', listReleaseChecks);
