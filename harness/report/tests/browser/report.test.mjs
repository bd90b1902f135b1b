// Tests report.html as a whole: all verdicts, interrupted runs, hostile node output, disabled
// JavaScript, accessibility and performance.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { expandFlatCharts, ready, settled, saveScreenshot, showWholeRun, textOf, withPage } from "./browser.mjs";
import { NODES, runSwelkie, reportPath, runDirectory, RUNS, runWith, scratch, swelkie } from "./runs.mjs";

const VERDICTS = { 0: "Valid", 1: "Invalid", 2: "Unknown" };

/**
 * Visits each tab. Returns the number of distinct colors in each of its
 * canvases. A blank canvas has one color.
 */
async function visitAll(page) {
  await expandFlatCharts(page);
  const colors = {};
  for (const link of await page.locator("nav a").all()) {
    await link.press("Enter");
    await settled(page);
    const id = (await link.getAttribute("href")).slice(1);
    assert.deepEqual(await page.locator(".tab:visible").evaluateAll((tabs) => tabs.map((tab) => tab.id)), [id]);
    // Plots are drawn only when they are in view.
    for (const plot of await page.locator(`#${id} :is(.timeline, .grid)`).all()) {
      await plot.scrollIntoViewIfNeeded();
      await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
    }
    await settled(page);
    colors[id] = await page.locator(`#${id} canvas:not(.overlay)`).evaluateAll((canvases) => canvases.map((canvas) => {
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      return new Set(new Uint32Array(data.buffer)).size;
    }));
  }
  return colors;
}

for (const kind of ["valid", "lost", "unknown", "crashed", "inferred", "noMessages", "allFaults"]) {
  test(`report shows the verdict and all tabs (${kind})`, async () => {
    await withPage(reportPath(kind), {}, async (page) => {
      await ready(page);
      assert.match(await textOf(page, "h1"), new RegExp(VERDICTS[RUNS[kind].status]));
      for (const [width, colorScheme] of kind === "lost" ? [[400, "light"], [2500, "dark"]] : [[1280, "light"]]) {
        await page.setViewportSize({ width, height: 900 });
        await page.emulateMedia({ colorScheme });
        for (const [id, colors] of Object.entries(await visitAll(page))) assert.ok(colors.every((count) => count > 1), `${id}: ${colors}`);
        assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
        await saveScreenshot(page, `page-${kind}-${width}`);
      }
      assert.equal(await page.locator(".failure").count(), 0);
    });
  });
}

test("invalid URL fragments are ignored", async () => {
  await withPage(reportPath("lost"), { hash: "#row=99999999&value=99999999&node=99" }, async (page) => {
    await ready(page);
    for (const hash of ["#t=9-3", "#event=99999999&events=9-3&tab=none&anomaly=99&excerpt=99", "#metrics", "#t=1&%"]) {
      await page.evaluate((fragment) => (location.hash = fragment), hash);
      await settled(page);
    }
  });
});

test("report is readable without JavaScript", async () => {
  await withPage(reportPath("lost"), { javaScriptEnabled: false }, async (page) => {
    await page.click("#metrics summary");
    const text = await page.locator("body").innerText();
    for (const item of ["Invalid", "lost", "partition", "net.servers.msgs", "need JavaScript"]) assert.ok(text.includes(item), item);
    assert.ok(!(await page.locator("#diagram").isVisible()));
    await saveScreenshot(page, "page-without-scripts");
  });
});

test("report has landmarks and accessible names", async () => {
  await withPage(reportPath("lost"), {}, async (page) => {
    await ready(page);
    assert.equal(await page.locator("html").getAttribute("lang"), "en");
    for (const landmark of ["header", "main", "nav[aria-label]", "footer"]) assert.equal(await page.locator(landmark).count(), 1, landmark);
    assert.equal(await page.locator("h1").count(), 1);
    const unnamed = await page.evaluate(() =>
      [...document.querySelectorAll("button, input, select, section")]
        .filter((control) => !(control.textContent.trim() || control.ariaLabel || control.labels?.length || control.hasAttribute("aria-labelledby")))
        .map((control) => control.outerHTML.slice(0, 200)));
    assert.deepEqual(unnamed, []);
    await page.keyboard.press("Tab");
    assert.match(await page.evaluate(() => document.activeElement.textContent), /Skip/);
  });
});

test("killed harness still yields a report", async () => {
  const directory = scratch();
  const args = ["test", "-w", "broadcast", "--builtin", "flood", "--time-limit", "60", "--rate", "50", "--seed", "1", "-q"];
  const run = spawn(swelkie(), args, { cwd: directory, stdio: "ignore" });
  const latest = join(directory, "store/latest");
  const messages = join(latest, "messages.jsonl");
  for (const end = Date.now() + 20000; Date.now() < end; await new Promise((resolve) => setTimeout(resolve, 100))) {
    if (existsSync(messages) && statSync(messages).size > 50000) break;
  }
  run.kill("SIGKILL");
  await new Promise((resolve) => run.on("exit", resolve));
  runSwelkie(["report", latest], 0);
  await withPage(join(latest, "report.html"), {}, async (page) => {
    await ready(page);
    assert.match(await page.locator("h1").innerText(), /Unknown.*was killed/);
    assert.equal(await page.locator(".failure").count(), 0);
  });
});

test("truncated report shows an error and the verdict", async () => {
  const path = join(scratch(), "truncated.html");
  const html = readFileSync(reportPath("lost"), "utf8");
  const offset = html.indexOf('<script id="data-run"');
  // Keep the script intact and truncate only the data.
  const script = html.slice(html.indexOf('<script type="module">'));
  writeFileSync(path, `${html.slice(0, offset + 3000)}</script>${script}`);
  await withPage(path, { allow: /./ }, async (page) => {
    await page.waitForFunction(() => document.getElementById("status").textContent.includes("cannot be shown"));
    assert.match(await page.locator("h1").innerText(), /Invalid/);
  });
});

// Hostile text that a node or user could supply: markup, control characters and excessive length.
const HOSTILE = {
  markup: '</script><img src=x onerror=alert(1)><!--<svg onload=alert(1)>"\' onclick=alert(1) ]]>',
  controls: "\u202egpj.exe\u2066\ufeff\u0000\u001b[31m\u0085\u2028",
  long: "<b>x</b>".repeat(1 << 17),
};

/** Copies a run, inserts `text` in every untrusted field, and returns the path of its report. */
function poisonedReport(text) {
  const directory = scratch();
  cpSync(runDirectory("lost"), directory, { recursive: true });
  const value = JSON.stringify(text);
  const report = JSON.parse(readFileSync(join(directory, "results.json"), "utf8"));
  report.headline = report.spec.builtin = report.run.command = report.run.host = text;
  report.warnings.push({ kind: "storage", text });
  report.violations.push({ kind: "not-json", node: text, count: 2, first_ns: 7, description: `${text}\n${text}`, stderr_tail: text });
  const lost = report.anomalies.find((anomaly) => anomaly.value).value;
  for (const cause of report.causes) cause.text = cause.key = text;
  for (const anomaly of report.anomalies) Object.assign(anomaly, { text: `${text}\n${text}`, kind: text, value });
  for (const fault of report.faults) Object.assign(fault, { summary: text, notes: [{ type: "unfired", reason: text }] });
  writeFileSync(join(directory, "results.json"), JSON.stringify(report));
  for (const name of ["history.jsonl", "messages.jsonl"]) {
    const path = join(directory, name);
    const lines = readFileSync(path, "utf8")
      .replaceAll(new RegExp(`"(value|message)":${lost}(?=[,}])`, "g"), (_, key) => `"${key}":${value}`)
      .replaceAll('"type":"topology_ok"', `"type":${value}`)
      .replaceAll('"dest":"c3"', `"dest":${value}`);
    writeFileSync(path, lines);
  }
  runSwelkie(["report", directory], 0);
  return join(directory, "report.html");
}

for (const [kind, text] of Object.entries(HOSTILE)) {
  test(`node output is escaped everywhere (${kind})`, async () => {
    const path = poisonedReport(text);
    assert.ok(statSync(path).size < 4 << 20, `${statSync(path).size} bytes`);
    await withPage(path, {}, async (page) => {
      await ready(page);
      assert.equal(await page.locator(".failure").count(), 0);
      await page.evaluate(() => document.querySelectorAll("main details").forEach((details) => (details.open = true)));
      let content = "";
      for (const link of await page.locator(".cause li a, .violation .jump, nav a").all()) {
        await link.click();
        await settled(page);
        const shown = await page.locator("body").innerText();
        assert.ok(shown.length < 400000, `${shown.length} characters`);
        content += shown;
      }
      const found = await page.evaluate((content) => {
        return {
          markup: document.querySelectorAll("img, svg image, b, iframe, [onclick], [onload], [onerror]").length,
          scripts: document.querySelectorAll("script:not([type='application/octet-stream'])").length,
          unsafe: /[\u0000-\u0008\u001b\u0085\u202a-\u202e\u2066-\u2069\ufeff]/.exec(content)?.[0] ?? null,
        };
      }, content);
      assert.deepEqual(found, { markup: 0, scripts: 1, unsafe: null });
      await saveScreenshot(page, `page-hostile-${kind}`);
    });
  });
}

test("windowed report lists its omissions", async () => {
  const path = join(scratch(), "part.html");
  mkdirSync(join(path, ".."), { recursive: true });
  runSwelkie(["report", runDirectory("lost"), "--from", "3s", "--to", "6s", "--out", path], 0);
  await withPage(path, {}, async (page) => {
    await ready(page);
    assert.match(await textOf(page, "#omissions"), /3\.000 s to 6\.000 s.*swelkie'? report/);
    assert.equal(await page.locator(".failure").count(), 0);
    await page.click(".cause.current .jump");
  });
});

test("report with 100,000 messages stays responsive", async (context) => {
  const path = reportPath("large");
  await withPage(path, {}, async (page) => {
    await ready(page);
    const opened = await page.evaluate(() => performance.now());
    await showWholeRun(page);
    await page.focus("#diagram .timeline");
    const frames = await page.evaluate(async () => {
      const stage = document.activeElement;
      const times = [];
      for (const key of ["+", "ArrowRight", "+", "ArrowRight", "+", "+", "+", "ArrowLeft", "-", "-", "-", "-", "-", "0"]) {
        const start = performance.now();
        stage.dispatchEvent(new KeyboardEvent("keydown", { key }));
        await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
        times.push(performance.now() - start);
      }
      return times.sort((a, b) => a - b);
    });
    const median = frames[frames.length >> 1];
    context.diagnostic(`ready after ${opened.toFixed(0)} ms, ${(statSync(path).size / 1e6).toFixed(1)} MB; frames ${median.toFixed(0)} ms, ${frames.at(-1).toFixed(0)} ms at most`);
    // The bounds are generous, because CI machines are busy.
    assert.ok(opened < 20000 && median < 500, `${opened} and ${median} ms`);
  });
});

test("warning shows a quoted message as code, with its text unescaped", async () => {
  const directory = scratch();
  cpSync(runDirectory("lost"), directory, { recursive: true });
  const report = JSON.parse(readFileSync(join(directory, "results.json"), "utf8"));
  report.warnings = [{ kind: "storage", text: 'n0 sent `{"note":"\\u0441"}`\nand then `"\\u0434"`' }];
  writeFileSync(join(directory, "results.json"), JSON.stringify(report));
  runSwelkie(["report", directory], 0);

  await withPage(reportPath(directory), {}, async (page) => {
    await ready(page);
    assert.equal(await textOf(page, "#warnings p"), 'n0 sent `{"note":"с"}`');
    assert.equal(await textOf(page, "#warnings p + p"), 'and then `"д"`');
  });
});

test("quoted output of a node keeps its backticks", async () => {
  const line = "no field `id` in ```json, nor `";
  const node = join(scratch(), "node");
  writeFileSync(node, `#!/bin/sh\necho '${line}'\nexec ${join(NODES, "bad.py")} none\n`, { mode: 0o755 });
  const run = runWith(["-w", "echo", "--bin", node, "--node-count", "1", "--time-limit", "1", "--seed", "1"]);

  await withPage(reportPath(run), {}, async (page) => {
    await ready(page);
    const quotes = await page.locator("p", { hasText: "no field" }).allTextContents();
    assert.ok(quotes.length > 0);
    for (const quote of quotes) assert.ok(quote.includes(line), quote);
  });
});
