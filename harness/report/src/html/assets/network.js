// Charts of the network over time: message rate, bandwidth, drops by reason and messages in flight.

import { binIndex, makeBins, upperBound } from "./bins.js";
import { BIN_PIXELS, chart, rateChart } from "./chart.js";
import { formatCount, formatDuration } from "./text.js";

const TRAFFIC_CLASSES = ["between nodes", "with clients", "with services", "with unknown endpoints"];

/** Appends the network charts to `container`. */
export function mountNetwork(run, container) {
  const { messages, endpoints, reasons } = run;
  const { src, dest, sent, size, outcome, reason } = messages;
  const rank = endpoints.map(({ role }) => ({ node: 0, adapter: 1, client: 1, service: 2 })[role] ?? 3);
  const trafficClass = (row) => Math.max(rank[src[row]], rank[dest[row]]);
  const reasonIndex = (row) => (outcome[row] === 2 ? reason[row] : -1);
  const kibibytes = (row) => size[row] / 1024;
  rateChart(run, container, { title: "Messages", unit: "sent per second", times: sent, labels: TRAFFIC_CLASSES, labelIndex: trafficClass });
  rateChart(run, container, { title: "Bandwidth", unit: "KiB of message bodies sent per second", times: sent, labels: TRAFFIC_CLASSES, labelIndex: trafficClass, weight: kibibytes });
  if (reasons.length > 0) {
    rateChart(run, container, { title: "Dropped messages", unit: "per second, by reason and send time", times: sent, labels: reasons, labelIndex: reasonIndex });
  }
  let endTimes = null;
  chart(run, container, {
    title: "Messages in flight",
    unit: "sent but not yet delivered or dropped",
    format: formatCount,
    height: 80,
    series: [{ label: "in flight", color: "--n0" }],
    read(frame) {
      const bins = makeBins(frame, (frame.right - frame.left) / BIN_PIXELS);
      endTimes ??= messages.endTime.filter((time) => !Number.isNaN(time)).sort();
      const inFlight = (time) => upperBound(sent, time) - upperBound(endTimes, time);

      // Show the peak of each bin. A sample could miss every burst of nodes that gossip on a timer.
      const peaks = bins.centers.map((center) => inFlight(center - bins.width / 2));
      for (const time of sent) {
        const bin = binIndex(bins, time);
        if (bin >= 0) peaks[bin] = Math.max(peaks[bin], inFlight(time));
      }
      return { x: bins.centers, columns: [peaks], note: `the peak in each ${formatDuration(bins.width)}` };
    },
  });
}
