/** Runs LangGraph's validation suite on its Redis checkpointer. Deletes all data at REDIS_URL. */
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';
import { createClient } from 'redis';

const url = process.env.REDIS_URL;

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',
  // Each checkpointer must start empty. FLUSHDB also drops the indexes, which `fromUrl` creates again.
  async createCheckpointer() {
    const client = await createClient({ url }).connect();
    await client.flushDb();
    await client.quit();
    return RedisSaver.fromUrl(url);
  },
  destroyCheckpointer: (checkpointer) => checkpointer.end(),
});
