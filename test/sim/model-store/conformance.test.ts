/** Runs the storage engine conformance suite against the model store. */
import { createPrng } from '../../../src/common/prng.js';
import { orderedStoreConformance } from '../../storage/engine/conformance/ordered-store.js';
import { createModelDisk, type ModelDiskOptions, type Scheduler } from './model-disk.js';

function conforms(name: string, later: Scheduler, options: ModelDiskOptions = {}): void {
  let seed = 7;
  let disk = createModelDisk(createPrng(seed), later, options);
  orderedStoreConformance(
    name,
    async () => {
      seed += 1;
      disk = createModelDisk(createPrng(seed), later, options);
      return disk.open();
    },
    async () => {
      disk.cutPower();
      return disk.open();
    },
  );
}

conforms('model', (run) => void setImmediate(run));
conforms('model, completing in microtasks', queueMicrotask, { batchesPerLog: 2 });
