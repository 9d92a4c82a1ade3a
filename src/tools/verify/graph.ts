/** A dependency graph with strongly connected components (Tarjan 1972) and shortest paths. */

export interface Edge<Kind extends string> {
  readonly from: number;
  readonly to: number;
  readonly kind: Kind;
  /** Human-readable evidence for the dependency. */
  readonly reason: string;
}

export class Graph<Kind extends string> {
  readonly #out: Edge<Kind>[][];

  constructor(nodes: number) {
    this.#out = Array.from({ length: nodes }, () => []);
  }

  get size(): number {
    return this.#out.length;
  }

  /** Ignores self-loops. */
  add(edge: Edge<Kind>): void {
    if (edge.from !== edge.to) this.#out[edge.from]?.push(edge);
  }

  outEdges(node: number): readonly Edge<Kind>[] {
    return this.#out[node] ?? [];
  }

  /** Returns the strongly connected components with more than one node. */
  components(): number[][] {
    return new Tarjan(this).run();
  }

  /** Returns the shortest path that stays in `within` and uses only allowed edges, or null. */
  path(
    from: number,
    to: number,
    within: ReadonlySet<number>,
    allowed: (kind: Kind) => boolean,
  ): Edge<Kind>[] | null {
    const parentEdges = new Map<number, Edge<Kind>>();
    let frontier = [from];
    while (frontier.length > 0) {
      const next: number[] = [];
      for (const node of frontier) {
        for (const edge of this.outEdges(node)) {
          if (!allowed(edge.kind) || !within.has(edge.to) || parentEdges.has(edge.to)) continue;
          parentEdges.set(edge.to, edge);
          if (edge.to === to) return reconstructPath(parentEdges, from, to);
          next.push(edge.to);
        }
      }
      frontier = next;
    }
    return null;
  }
}

function reconstructPath<Kind extends string>(
  parentEdges: ReadonlyMap<number, Edge<Kind>>,
  from: number,
  to: number,
): Edge<Kind>[] {
  const path: Edge<Kind>[] = [];
  let node = to;
  do {
    const edge = parentEdges.get(node) as Edge<Kind>;
    path.push(edge);
    node = edge.from;
  } while (node !== from);
  return path.reverse();
}

/** Iterative, because a long history would overflow the call stack. */
class Tarjan<Kind extends string> {
  readonly #graph: Graph<Kind>;
  readonly #index: Int32Array;
  readonly #low: Int32Array;
  readonly #onStack: Uint8Array;
  readonly #stack: number[] = [];
  readonly #components: number[][] = [];
  #count = 0;

  constructor(graph: Graph<Kind>) {
    this.#graph = graph;
    this.#index = new Int32Array(graph.size).fill(-1);
    this.#low = new Int32Array(graph.size);
    this.#onStack = new Uint8Array(graph.size);
  }

  run(): number[][] {
    for (let node = 0; node < this.#graph.size; node += 1) {
      if (this.#index[node] === -1) this.#visit(node);
    }
    return this.#components;
  }

  #visit(root: number): void {
    const calls = [{ node: root, next: 0 }];
    this.#open(root);
    for (let call = calls.at(-1); call !== undefined; call = calls.at(-1)) {
      const { node } = call;
      const edge = this.#graph.outEdges(node)[call.next];
      call.next += 1;
      if (edge !== undefined) {
        if (this.#index[edge.to] === -1) {
          this.#open(edge.to);
          calls.push({ node: edge.to, next: 0 });
        } else if (this.#onStack[edge.to] === 1) this.#lower(node, this.#index[edge.to] as number);
        continue;
      }
      calls.pop();
      const caller = calls.at(-1);
      if (caller !== undefined) this.#lower(caller.node, this.#low[node] as number);
      if (this.#low[node] === this.#index[node]) this.#close(node);
    }
  }

  #open(node: number): void {
    this.#index[node] = this.#count;
    this.#low[node] = this.#count;
    this.#count += 1;
    this.#stack.push(node);
    this.#onStack[node] = 1;
  }

  #lower(node: number, to: number): void {
    this.#low[node] = Math.min(this.#low[node] as number, to);
  }

  #close(root: number): void {
    const component: number[] = [];
    let node: number;
    do {
      node = this.#stack.pop() as number;
      this.#onStack[node] = 0;
      component.push(node);
    } while (node !== root);
    if (component.length > 1) this.#components.push(component);
  }
}
