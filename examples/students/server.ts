/** One node of a replicated student registry. Use start.ts to run all three. */
import { createServer, type IncomingMessage } from 'node:http';
import { RkvError, type StateMachine, startRaftNode } from 'rkv/runtime';

interface Student {
  id: number;
  name: string;
  score: number;
}
type Command = { op: 'create' | 'update'; student: Student } | { op: 'delete'; id: number };
type Result = [status: number, body: unknown];

const NOT_FOUND: Result = [404, { error: 'not found' }];
const MAX_BODY_LENGTH = 4096;

let students = new Map<number, Student>();

// Existence checks belong in apply, where commands run one at a time in the same order everywhere.
const stateMachine: StateMachine<Command, Result> = {
  apply(command) {
    if (command.op === 'delete') return students.delete(command.id) ? [200, {}] : NOT_FOUND;
    const { op, student } = command;
    if (op === 'create' && students.has(student.id)) return [409, { error: 'the ID is taken' }];
    if (op === 'update' && !students.has(student.id)) return NOT_FOUND;
    students.set(student.id, student);
    return [op === 'create' ? 201 : 200, student];
  },
  snapshot: () => Buffer.from(JSON.stringify([...students])),
  restore(snapshot) {
    students = new Map(JSON.parse(Buffer.from(snapshot).toString()));
  },
};

const nodeId = Number(process.argv[2]);
const basePort = Number(process.env.BASE_PORT ?? 8000);
const node = await startRaftNode({
  id: nodeId,
  members: Object.fromEntries([1, 2, 3].map((id) => [id, `127.0.0.1:${basePort + 10 + id}`])),
  stateMachine,
  storage: { dir: `${process.env.DATA_DIR ?? 'students-data'}/${nodeId}` },
  // Far below the defaults, so that you can watch a restarted node catch up from a snapshot.
  snapshotEntries: 20,
  retainedLogBytes: 0,
});

/** Returns null unless the body is a valid student. An ID in the path overrides the body's. */
async function readStudent(request: IncomingMessage, pathId?: number): Promise<Student | null> {
  let text = '';
  for await (const chunk of request.setEncoding('utf8')) {
    if (text.length <= MAX_BODY_LENGTH) text += chunk;
  }
  try {
    const { id, name, score } = JSON.parse(text);
    const student = { id: pathId ?? id, name, score };
    const hasValidId = Number.isSafeInteger(student.id) && student.id >= 0;
    return hasValidId && typeof name === 'string' && Number.isFinite(score) ? student : null;
  } catch {
    return null;
  }
}

async function save(op: 'create' | 'update', student: Student | null): Promise<Result> {
  if (student === null) return [400, { error: 'expected JSON with id, name and score' }];
  return node.propose({ op, student });
}

async function handle(request: IncomingMessage): Promise<Result> {
  const id = Number(request.url?.match(/\d+$/));
  switch (`${request.method} ${request.url?.replace(/\d+$/, ':id')}`) {
    case 'POST /student':
      return save('create', await readStudent(request));
    case 'PUT /student/:id':
      return save('update', await readStudent(request, id));
    case 'DELETE /student/:id':
      return node.propose({ op: 'delete', id });
    case 'GET /student/:id':
      return node.read(() => (students.has(id) ? [200, students.get(id)] : NOT_FOUND));
    case 'GET /status':
      return [200, { ...node.status(), pid: process.pid }];
    default:
      return NOT_FOUND;
  }
}

createServer(async (request, response) => {
  const [status, body] = await handle(request).catch((error: Error): Result => {
    const maybeApplied = error instanceof RkvError && error.kind === 'unknown';
    return [maybeApplied ? 504 : 503, { error: error.message }];
  });
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify(body)}\n`);
}).listen(basePort + nodeId, '127.0.0.1', () => {
  console.log(`node ${nodeId}: http://127.0.0.1:${basePort + nodeId} (pid ${process.pid})`);
});

// Exit together with start.ts. Acknowledged writes are already durable.
process.on('disconnect', () => process.exit());
throw await node.failed;
