// How long operations took, each as a point and all as quantiles, and how many there were.

import { binsOver, quantilesPerBin } from "./bins.js";
import { DASHES } from "./canvas.js";
import { BIN_PIXELS, chart, rateChart } from "./chart.js";
import { chooseOperation } from "./focus.js";
import { OUTCOMES, operationLines } from "./operations.js";
import { formatDuration } from "./text.js";

const QUANTILES = [0.5, 0.99];
const COLORS = ["--n0", "--bad", "--doubt", "--quiet"];

/** Puts the charts of latency and rate into `container`. */
export function mountLatency(run, container) {
  const { operations } = run;
  const { outcome, invoked, completed } = operations;
  const rows = Uint32Array.from(outcome, (_, one) => one).filter((one) => outcome[one] < 3);
  const timesOf = (these) => Float64Array.from(these, (one) => invoked[one]);
  const latencyOf = (these) => Float64Array.from(these, (one) => completed[one] - invoked[one]);
  const ok = rows.filter((one) => outcome[one] === 0);
  const [okAt, okTook] = [timesOf(ok), latencyOf(ok)];
  const kinds = [0, 1, 2].filter((kind) => outcome.includes(kind));
  chart(run, container, {
    title: "Latency",
    unit: "of each operation, by invocation; quantiles of those that were ok",
    format: formatDuration,
    log: true,
    height: 190,
    series: [
      { label: "p50", color: "--ink", dash: DASHES[0] },
      { label: "p99", color: "--n1", dash: DASHES[1] },
      ...kinds.map((kind) => ({ label: OUTCOMES[kind], color: COLORS[kind], sign: ["dot", "cross", "ring"][kind] })),
    ],
    points: {
      at: timesOf(rows),
      value: latencyOf(rows),
      kind: Uint8Array.from(rows, (one) => QUANTILES.length + kinds.indexOf(outcome[one])),
      lines: (i) => operationLines(run, rows[i]),
      pick: (i) => chooseOperation(run, rows[i]),
    },
    read(frame) {
      const bins = binsOver(frame, (frame.right - frame.left) / (4 * BIN_PIXELS));
      return { x: bins.middles, columns: quantilesPerBin(okAt, okTook, bins, QUANTILES), note: `bins of ${formatDuration(bins.width)}` };
    },
  });
  rateChart(run, container, {
    title: "Operations",
    unit: "invoked per second, by outcome",
    times: invoked,
    labels: OUTCOMES,
    colorOf: (kind) => COLORS[kind],
    kindOf: (one) => outcome[one],
  });
  if (operations.sends.length > 0) mountLag(run, container);
}

/** How far consumers of logs are behind. */
function mountLag(run, container) {
  const { sends, lags, invoked } = run.operations;
  const unseen = Uint8Array.from(lags, (lag) => lag === Infinity);
  chart(run, container, {
    title: "Lag",
    unit: "from the acknowledgement of each send until a poll showed it, by invocation",
    format: formatDuration,
    log: true,
    height: 150,
    series: [{ label: "shown", color: "--n0", sign: "dot" }, { label: "unseen", color: "--bad", sign: "cross" }],
    points: {
      at: Float64Array.from(sends, (one) => invoked[one]),
      value: lags,
      kind: unseen,
      lines: (i) => [...operationLines(run, sends[i]), unseen[i] ? "never shown" : `shown ${formatDuration(lags[i])} later`],
      pick: (i) => chooseOperation(run, sends[i]),
    },
    read: () => ({ x: [], columns: [], note: "" }),
  });
}
