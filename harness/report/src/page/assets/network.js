// The network over time: messages and bytes, those on their way, and dropped ones by reason.

import { binsOver, upperBound } from "./bins.js";
import { BIN_PIXELS, chart, rateChart } from "./chart.js";
import { formatCount, formatDuration } from "./text.js";

const PEERS = ["between nodes", "with clients", "with services", "with strangers"];

/** Puts the charts of the network into `container`. */
export function mountNetwork(run, container) {
  const { messages, ends, reasons } = run;
  const { src, dest, sent, size, fate, why } = messages;
  const rank = ends.map(({ role }) => ["node", "client", "service"].indexOf(role)).map((one) => (one < 0 ? 3 : one));
  const peerOf = (row) => Math.max(rank[src[row]], rank[dest[row]]);
  const reasonOf = (row) => (fate[row] === 2 ? why[row] : -1);
  const kibibytes = (row) => size[row] / 1024;
  rateChart(run, container, { title: "Messages", unit: "sent per second", times: sent, labels: PEERS, kindOf: peerOf });
  rateChart(run, container, { title: "Bodies", unit: "KiB sent per second", times: sent, labels: PEERS, kindOf: peerOf, weigh: kibibytes });
  if (reasons.length > 0) {
    rateChart(run, container, { title: "Dropped messages", unit: "per second, by reason and when they were sent", times: sent, labels: reasons, kindOf: reasonOf });
  }
  let ended = null;
  chart(run, container, {
    title: "Messages in flight",
    unit: "sent, and neither delivered nor dropped",
    format: formatCount,
    height: 80,
    series: [{ label: "in flight", color: "--n0" }],
    read(frame) {
      const bins = binsOver(frame, (frame.right - frame.left) / BIN_PIXELS);
      ended ??= messages.ended.filter((time) => !Number.isNaN(time)).sort();
      const level = bins.middles.map((time) => upperBound(sent, time) - upperBound(ended, time));
      return { x: bins.middles, columns: [level], note: `seen every ${formatDuration(bins.width)}` };
    },
  });
}
