// Computes how far and how fast each value propagated.
//
// A value reaches a node at its first delivery there. It still counts as reached if the node later
// loses it in a restart. `matrix.js` shows the final state instead.

const reachByRun = new WeakMap();

/**
 * Returns `{ nodes, delays, reached, timeToAll }`. Memoized.
 *
 * `delays[value * nodes + node]` is the time in nanoseconds from invocation to first delivery, or
 * NaN if there was none. `reached[value]` counts nodes. `timeToAll[value]` is the largest delay, or
 * Infinity if the value missed a node.
 */
export function computeReach(run) {
  if (reachByRun.has(run)) return reachByRun.get(run);
  const { values, arrivals } = run.propagation;
  const nodes = run.endpoints.filter((endpoint) => endpoint.role === "node").length;
  const delays = new Float64Array(values.count * nodes).fill(NaN);
  const reached = new Uint32Array(values.count);
  const timeToAll = new Float64Array(values.count);
  for (let value = 0; value < values.count; value += 1) {
    for (let i = arrivals.offset[value]; i < arrivals.offset[value + 1]; i += 1) {
      // Nodes have the lowest endpoint indices.
      if (arrivals.endpoint[i] >= nodes) continue;
      const index = value * nodes + arrivals.endpoint[i];
      const delay = Math.max(0, arrivals.time[i] - values.invoked[value]);
      if (!(delays[index] <= delay)) delays[index] = delay;
    }
    const times = delays.subarray(value * nodes, (value + 1) * nodes).filter((delay) => !Number.isNaN(delay));
    reached[value] = times.length;
    timeToAll[value] = times.length === nodes ? Math.max(...times) : Infinity;
  }
  reachByRun.set(run, { nodes, delays, reached, timeToAll });
  return reachByRun.get(run);
}
