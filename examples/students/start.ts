/**
 * Runs a three-process student registry on `rkv/runtime`.
 *
 *     npx tsx examples/students/start.ts
 *     curl localhost:8001/student -d '{"id":1,"name":"Ann","score":92}'
 *     curl localhost:8002/student/1
 *     curl localhost:8003/student/1 -X PUT -d '{"name":"Ann","score":95}'
 *     curl localhost:8001/student/1 -X DELETE
 *     curl localhost:8001/status
 *
 * Kill any node, and bring it back with `npx tsx examples/students/server.ts ID`. Set BASE_PORT or
 * DATA_DIR to change the defaults (8000 and ./students-data).
 */
import { fork } from 'node:child_process';

for (const id of ['1', '2', '3']) {
  fork(new URL('./server.ts', import.meta.url), [id]).on('exit', () => {
    console.log(`node ${id} exited`);
  });
}
