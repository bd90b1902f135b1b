// Charts of operation latency, operation rate and, for log workloads, consumer lag.

import { makeBins, quantilesPerBin } from "./bins.js";
import { DASHES } from "./canvas.js";
import { BIN_PIXELS, chart, rateChart } from "./chart.js";
import { selectOperation } from "./navigation.js";
import { OUTCOMES, operationLines } from "./operations.js";
import { formatDuration } from "./text.js";

const QUANTILES = [0.5, 0.99];
const LATENCY_COLORS = ["--n0", "--bad", "--warn", "--muted"];

/** Appends the latency and rate charts to `container`. */
export function mountLatency(run, container) {
  const { operations } = run;
  const { outcome, invoked, completed } = operations;
  const rows = Uint32Array.from(outcome, (_, index) => index).filter((index) => outcome[index] < 3);
  const invocationTimes = (indices) => Float64Array.from(indices, (index) => invoked[index]);
  const latencies = (indices) => Float64Array.from(indices, (index) => completed[index] - invoked[index]);
  const ok = rows.filter((index) => outcome[index] === 0);
  const [okTimes, okLatencies] = [invocationTimes(ok), latencies(ok)];
  const kinds = [0, 1, 2].filter((kind) => outcome.includes(kind));
  chart(run, container, {
    title: "Latency",
    unit: "per operation, by invocation time; quantiles of ok operations",
    format: formatDuration,
    log: true,
    height: 190,
    series: [
      { label: "p50", color: "--fg", dash: DASHES[0] },
      { label: "p99", color: "--n1", dash: DASHES[1] },
      ...kinds.map((kind) => ({ label: OUTCOMES[kind], color: LATENCY_COLORS[kind], marker: ["dot", "cross", "ring"][kind] })),
    ],
    points: {
      times: invocationTimes(rows),
      value: latencies(rows),
      kind: Uint8Array.from(rows, (index) => QUANTILES.length + kinds.indexOf(outcome[index])),
      lines: (i) => operationLines(run, rows[i]),
      pick: (i) => selectOperation(run, rows[i]),
    },
    read(frame) {
      const bins = makeBins(frame, (frame.right - frame.left) / (4 * BIN_PIXELS));
      return { x: bins.centers, columns: quantilesPerBin(okTimes, okLatencies, bins, QUANTILES), note: `bins of ${formatDuration(bins.width)}` };
    },
  });
  rateChart(run, container, {
    title: "Operations",
    unit: "invoked per second, by outcome",
    times: invoked,
    labels: OUTCOMES,
    labelColor: (kind) => LATENCY_COLORS[kind],
    labelIndex: (index) => outcome[index],
  });
  if (operations.sends.length > 0) mountLag(run, container);
}

/** Appends the chart of consumer lag. */
function mountLag(run, container) {
  const { sends, lags, invoked } = run.operations;
  const unseen = Uint8Array.from(lags, (lag) => lag === Infinity);
  chart(run, container, {
    title: "Lag",
    unit: "from the acknowledgment of a send until a poll returned it, by invocation time",
    format: formatDuration,
    log: true,
    height: 150,
    series: [{ label: "polled", color: "--n0", marker: "dot" }, { label: "unseen", color: "--bad", marker: "cross" }],
    points: {
      times: Float64Array.from(sends, (index) => invoked[index]),
      value: lags,
      kind: unseen,
      lines: (i) => [...operationLines(run, sends[i]), unseen[i] ? "never polled" : `polled ${formatDuration(lags[i])} later`],
      pick: (i) => selectOperation(run, sends[i]),
    },
    read: () => ({ x: [], columns: [], note: "" }),
  });
}
