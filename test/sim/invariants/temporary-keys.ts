/**
 * A pipeline that computes, reads and deletes a temporary key gets the replies that its commands would
 * get one by one. Each of its writes is applied once if it is acknowledged, and never if it is refused.
 */
import { assertInvariant, type Invariant } from './invariant.js';

export class TemporaryKeys implements Invariant {
  readonly name = 'pipelines on temporary keys';
  checks = 0;

  onReply(command: readonly unknown[], reply: unknown, allowed: readonly unknown[]): void {
    this.checks++;
    const text = JSON.stringify(reply);
    assertInvariant(
      this.name,
      allowed.some((each) => JSON.stringify(each) === text),
      () => `${command.join(' ')} returned ${text}`,
    );
  }
}
