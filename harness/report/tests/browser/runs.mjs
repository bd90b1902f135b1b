// Fixture runs, created on demand with the `swelkie` binary. The binary is $SWELKIE if set, and
// otherwise the newest one in $CARGO_TARGET_DIR or target/. This module does not build it.
//
//     const directory = runDirectory("lost");  // store/broadcast/…: results.json, report.html, …
//
// Simulated runs are deterministic. Each test file has its own process, so `npm test` creates a
// directory, $FIXTURES, in which the files share their runs. A test must not change a fixture run.

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadRun } from "../../src/html/assets/model.js";

const HERE = dirname(fileURLToPath(import.meta.url));
const ROOT = join(HERE, "../../../..");
export const NODES = join(HERE, "../../../cli/tests/nodes");

const flood = ["-w", "broadcast", "--builtin", "flood", "--sim", "--latency", "100"];
const retry = ["-w", "broadcast", "--builtin", "flood-retry", "--sim"];
const logging = ["-w", "broadcast", "--bin", join(NODES, "logging_flood.py"), "--sim", "--latency", "0"];

/** The arguments and expected exit status of each fixture run. */
export const RUNS = {
  valid: { status: 0, args: [...retry, "--latency", "50", "--time-limit", "10", "--nemesis", "partition,kill", "--nemesis-interval", "3", "--seed", "7"] },
  // A value is lost because a partition drops it and gossip is not retried.
  lost: { status: 1, args: [...flood, "--time-limit", "10", "--nemesis", "partition", "--nemesis-interval", "3", "--seed", "1"] },
  // Values are lost because nodes keep them only in memory and are killed.
  killed: { status: 1, args: ["-w", "broadcast", "--builtin", "broken-forgets-on-kill", "--sim", "--run-to-end", "--latency", "50", "--time-limit", "10", "--nemesis", "kill", "--nemesis-interval", "2", "--seed", "1"] },
  // Partitions lose some values, and kills lose others.
  twoCauses: { status: 1, args: [...flood, "--run-to-end", "--time-limit", "10", "--nemesis", "partition,kill", "--nemesis-interval", "2", "--seed", "1"] },
  // A value spreads within a millisecond, and a kill loses it seconds later.
  killedLater: { status: 1, args: ["-w", "broadcast", "--builtin", "broken-forgets-on-kill", "--sim", "--time-limit", "20", "--rate", "20", "--nemesis", "kill", "--seed", "16"] },
  // A poll skips a message that was sent seconds earlier.
  kafka: { status: 1, args: ["-w", "kafka", "--builtin", "broken-kafka-reuses-offsets", "--sim", "--run-to-end", "--time-limit", "10", "--rate", "50", "--latency", "10", "--seed", "1"] },
  // Hundreds of messages are in flight at every moment.
  crowded: { status: 0, args: ["-w", "broadcast", "--builtin", "flood", "--sim", "--latency", "500", "--node-count", "25", "--rate", "100", "--time-limit", "2", "--seed", "1"] },
  // A node that logs tabs and sends Cyrillic text.
  cyrillic: { status: 0, args: ["-w", "echo", "--bin", join(NODES, "cyrillic.py"), "--sim", "--node-count", "1", "--time-limit", "1", "--seed", "1"] },
  // The only partition ends long before the time limit.
  healedEarly: { status: 0, args: [...retry, "--latency", "50", "--time-limit", "10", "--nemesis", "partition", "--nemesis-interval", "3", "--seed", "2"] },
  // Each value is meant only for one team.
  confidential: { status: 0, args: ["-w", "broadcast", "--builtin", "leader", "--sim", "--node-count", "9", "--latency", "100", "--time-limit", "2", "--sensitivities", "team", "--seed", "1"] },
  // The nodes send ranges of values, which Swelkie cannot follow.
  ranges: { status: 0, args: ["-w", "broadcast", "--bin", join(NODES, "designs.py"), "--sim", "--node-count", "2", "--rate", "50", "--time-limit", "2", "--seed", "1"], node: ["sync", "ranges"] },
  // Values take longer to cross 25 nodes than a limit allows.
  slow: { status: 1, args: [...flood, "--node-count", "25", "--rate", "20", "--time-limit", "1", "--assert", "broadcast.propagation.time-to-all.max < 550ms", "--seed", "1"] },
  // The nodes miss two limits, of which the first is on their messages.
  chatty: { status: 1, args: [...flood, "--node-count", "25", "--rate", "20", "--time-limit", "1", "--assert", "net.servers.msgs-per-op < 2", "--assert", "broadcast.stable-latency.max < 50ms", "--seed", "1"] },
  // The run is too short for a single broadcast, so there is nothing to check.
  unknown: { status: 2, args: [...retry, "--time-limit", "1", "--rate", "0.001", "--seed", "1"] },
  // A real node process that crashes.
  crashed: { status: 1, args: ["-w", "echo", "--bin", join(NODES, "bad.py"), "--node-count", "1", "--time-limit", "2", "--seed", "3"], node: ["crash"] },
  // Nodes that misspell a field of their replies.
  misspelled: { status: 1, args: ["-w", "broadcast", "--bin", join(NODES, "beginner.py"), "--sim", "--node-count", "2", "--time-limit", "1", "--rate", "20", "--recovery", "1", "--seed", "1"], node: ["typo"] },
  // Real node processes with a custom protocol, so propagation must be inferred.
  inferred: { status: 0, args: ["-w", "broadcast", "--bin", join(NODES, "gossip.py"), "--time-limit", "3", "--latency", "20", "--seed", "7"] },
  // Real node processes that each claim to be the leader of the same term.
  disagreed: { status: 1, args: ["-w", "echo", "--bin", join(NODES, "asserting.py"), "--node-count", "2", "--time-limit", "0.3", "--seed", "1"], node: ["leaders"] },
  // Messages were not recorded.
  noMessages: { status: 1, args: [...flood, "--time-limit", "10", "--nemesis", "partition", "--nemesis-interval", "3", "--seed", "1", "--no-messages"] },
  // Many kinds of faults at once.
  allFaults: { status: 0, args: [...retry, "--latency", "100", "--time-limit", "20", "--nemesis", "partition,one-way,hold,loss,duplicate,reorder,latency,slow,bandwidth,kill,stop,pause,restart", "--nemesis-interval", "2", "--seed", "1"] },
  // A deposed leader in the minority partition answers reads.
  staleReads: { status: 1, args: ["-w", "lin-kv", "--builtin", "broken-raft-stale-reads", "--sim", "--run-to-end", "--latency", "10", "--rate", "100", "--nemesis", "partition", "--nemesis-interval", "3", "--seed", "2", "--no-messages"] },
  // The same node returns an old value. The bar of that read is narrow enough for a phone's screen.
  staleValue: { status: 1, args: ["-w", "lin-kv", "--builtin", "broken-raft-stale-reads", "--sim", "--latency", "10", "--rate", "100", "--nemesis", "partition", "--nemesis-interval", "3", "--seed", "1", "--no-messages"] },
  // Such a run with its messages, so that the timeline opens on an excerpt.
  staleRead: { status: 1, args: ["-w", "lin-kv", "--builtin", "broken-raft-stale-reads", "--sim", "--time-limit", "40", "--rate", "30", "--concurrency", "2n", "--nemesis", "partition", "--seed", "51"] },
  // Transactions overwrite each other, which causes cycles and other anomalies.
  lostUpdates: { status: 1, args: ["-w", "txn-list-append", "--builtin", "broken-lost-update", "--sim", "--run-to-end", "--latency", "10", "--rate", "100", "--time-limit", "5", "--seed", "1"] },
  // Nodes that log lose a value. There is no latency, so the times of an exchange coincide.
  logged: { status: 1, args: [...logging, "--time-limit", "5", "--nemesis", "partition", "--nemesis-interval", "3", "--seed", "1"] },
  // About 100,000 log lines.
  noisy: { status: 0, args: [...logging, "--node-count", "2", "--time-limit", "5", "--seed", "1"], node: ["4000"] },
  // Nodes that log markup and control characters.
  hostile: { status: 1, args: ["-w", "broadcast", "--bin", join(NODES, "hostile.py"), "--sim", "--node-count", "2", "--time-limit", "2", "--seed", "1"] },
  // Nodes forward every copy of a value.
  storm: { status: 1, args: ["-w", "broadcast", "--builtin", "flood-forever", "--sim", "--node-count", "9", "--storm-limit", "500", "--seed", "1"] },
  // About 100,000 messages.
  large: { status: 1, args: ["-w", "broadcast", "--builtin", "flood", "--sim", "--node-count", "25", "--topology", "total", "--latency", "20", "--time-limit", "10", "--rate", "38", "--nemesis", "partition,pause", "--nemesis-interval", "2", "--seed", "3"] },
};

/** Returns the path of the `swelkie` binary. */
export function swelkie() {
  const targets = [process.env.CARGO_TARGET_DIR, join(ROOT, "target")].filter(Boolean);
  const built = targets.flatMap((target) => ["debug", "release"].map((profile) => join(target, profile, "swelkie")));
  const found = built.filter((path) => existsSync(path)).sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  const path = process.env.SWELKIE ?? found[0];
  if (!path) throw new Error(`no swelkie binary: expected $SWELKIE or one of ${built.join(", ")}; run \`cargo build -p swelkie-cli\``);
  return path;
}

let store = process.env.FIXTURES;

/** Returns the directory of all runs. Without $FIXTURES, it is removed when the process exits. */
function storeDirectory() {
  if (!store) {
    store = mkdtempSync(join(tmpdir(), "swelkie-browser-"));
    process.on("exit", () => rmSync(store, { recursive: true, force: true }));
  }
  return store;
}

/** Creates a temporary directory. */
export const scratch = () => mkdtempSync(join(storeDirectory(), "run-"));

/** Returns the directory of a fixture run, which is executed on first use. */
export function runDirectory(kind) {
  const { status, args, node = [] } = RUNS[kind];
  const link = join(storeDirectory(), kind);
  if (!existsSync(link)) {
    const directory = runWith(args, { status, node });
    try {
      symlinkSync(directory, link);
    } catch (error) {
      // Another test file has finished the same run first.
      if (error.code !== "EEXIST") throw error;
    }
  }
  return realpathSync(link);
}

/** Executes a run with the given arguments and returns its directory. */
export function runWith(args, { status = 0, node = [] } = {}) {
  const directory = scratch();
  const rest = node.length > 0 ? ["--", ...node] : [];
  runSwelkie(["test", ...args, "-q", "--store", directory, ...rest], status);
  return realpathSync(join(directory, "latest"));
}

/** Returns the path of the HTML report for a fixture name or directory, generating it if needed. */
export function reportPath(kind) {
  const directory = RUNS[kind] ? runDirectory(kind) : kind;
  const report = join(directory, "report.html");
  if (!existsSync(report)) runSwelkie(["report", directory], 0);
  return report;
}

/** Runs `swelkie` and returns its stdout. Throws if it does not exit with `status`. */
export function runSwelkie(args, status) {
  const result = spawnSync(swelkie(), args, { encoding: "utf8", maxBuffer: 1 << 28, cwd: scratch() });
  if (result.error) throw result.error;
  if (result.status === status) return result.stdout;
  throw new Error(`expected exit status ${status}, got ${result.status}: ${swelkie()} ${args.join(" ")}\n${result.stdout}\n${result.stderr}`);
}

/** Serves `store` until the test of `context` ends. Returns the URL that logs a browser in. */
export async function serve(context, store) {
  const server = spawn(swelkie(), ["serve", "--port", "0", "--store", store], { stdio: ["ignore", "pipe", "ignore"] });
  context.after(() => server.kill());
  const [text] = await once(server.stdout, "data");
  return String(text).trim();
}

/** Returns the store that has only the fixture run `kind`. */
export const storeOf = (kind) => join(runDirectory(kind), "../..");

/** Loads the run that is embedded in an HTML report, as the report's script does. */
export function load(path) {
  const html = readFileSync(path, "utf8");
  return loadRun((name) => {
    const start = html.indexOf(`<script id="data-${name}"`);
    if (start < 0) return null;
    const text = html.indexOf(">", start) + 1;
    return html.slice(text, html.indexOf("<", text));
  });
}

/** Parses a JSON Lines file. */
export const readJsonLines = (path) => readFileSync(path, "utf8").trimEnd().split("\n").map((line) => JSON.parse(line));
