// How far elements got and how fast, out of their arrivals. Pure.
//
// An element has reached a node from the first moment on that the node took it in. Nodes that lose it later
// (a restart) still count: this is about spreading, the matrix about what was left in the end.

const reachByRun = new WeakMap();

/**
 * When each element first reached each node: `{ nodes, after, reached, toAll }`. `after[element * nodes + node]`
 * is in ns since the invocation, NaN if it never came; `reached` counts nodes; `toAll` is Infinity if it missed one.
 */
export function reachOf(run) {
  if (reachByRun.has(run)) return reachByRun.get(run);
  const { elements, arrivals } = run.spread;
  const nodes = run.ends.filter((end) => end.role === "node").length;
  const after = new Float64Array(elements.count * nodes).fill(NaN);
  const reached = new Uint32Array(elements.count);
  const toAll = new Float64Array(elements.count);
  for (let element = 0; element < elements.count; element += 1) {
    for (let i = arrivals.offset[element]; i < arrivals.offset[element + 1]; i += 1) {
      // Nodes are the first of the ends.
      if (arrivals.place[i] >= nodes) continue;
      const at = element * nodes + arrivals.place[i];
      const took = Math.max(0, arrivals.at[i] - elements.invoked[element]);
      if (!(after[at] <= took)) after[at] = took;
    }
    const times = after.subarray(element * nodes, (element + 1) * nodes).filter((took) => !Number.isNaN(took));
    reached[element] = times.length;
    toAll[element] = times.length === nodes ? Math.max(...times) : Infinity;
  }
  reachByRun.set(run, { nodes, after, reached, toAll });
  return reachByRun.get(run);
}
