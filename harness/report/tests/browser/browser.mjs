// Opens reports from disk in Chromium and records anything that must not happen: console errors,
// uncaught exceptions, dialogs, popups and network requests.
//
//     const report = await open(path);              // { page, problems, close }
//     await report.page.click(".cause.current .jump");
//     await report.close();                         // throws if there were problems
//
// One browser is launched per test file. It is $CHROMIUM if set, and otherwise Debian's Chromium.
// A few tests also use Firefox, which is $FIREFOX if set, and otherwise the system's.

import { after } from "node:test";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const FLAGS = [
  "--disable-gpu",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

// The headless shell is the same engine, but opens pages faster.
const SHELL = "/usr/bin/chromium-headless-shell";
const CHROMIUM = process.env.CHROMIUM ?? (existsSync(SHELL) ? SHELL : "/usr/bin/chromium");

const ESR = "/usr/bin/firefox-esr";
const FIREFOX = process.env.FIREFOX ?? (existsSync(ESR) ? ESR : "/usr/bin/firefox");

// Chromium refuses to start its sandbox as root.
const CAN_SANDBOX = process.getuid() !== 0;

let browser = null;

/** Returns the shared browser, which is closed after the last test of the file. */
export async function launch() {
  browser ??= chromium.launch({ executablePath: CHROMIUM, args: FLAGS, chromiumSandbox: CAN_SANDBOX });
  return browser;
}

// Register the hook at the top level. In `launch`, it would run at the end of the calling test.
after(async () => (await browser)?.close());

/**
 * Returns an empty page in Firefox, which is closed when the test of `context` ends. Puppeteer drives
 * it, because Playwright needs a build of its own.
 */
export async function newFirefoxPage(context) {
  const { default: puppeteer } = await import("puppeteer-core");
  // Firefox starts slowly on a busy machine, so only the test as a whole has a time limit.
  const firefox = await puppeteer.launch({ browser: "firefox", executablePath: FIREFOX, timeout: 0, defaultViewport: { width: 1280, height: 900 } });
  context.after(() => firefox.close());
  const page = await firefox.newPage();
  page.setDefaultTimeout(0);
  return page;
}

/**
 * Opens a file. Options other than `allow` and `hash` are passed to the Playwright context.
 * `allow` is a pattern that matches the problems that the test expects.
 */
export async function open(path, { allow = null, hash = "", ...options } = {}) {
  const url = pathToFileURL(path).href;
  const context = await (await launch()).newContext({ viewport: { width: 1280, height: 900 }, ...options });
  const page = await context.newPage();
  const problems = [];
  const record = (text) => allow?.test(text) || problems.push(text);
  page.on("console", (line) => line.type() === "error" && record(`console: ${line.text()}`));
  page.on("pageerror", (error) => record(`exception: ${error.stack ?? error}`));
  page.on("dialog", (dialog) => (record(`dialog: ${dialog.message()}`), dialog.dismiss()));
  page.on("popup", (popup) => record(`popup: ${popup.url()}`));
  page.on("request", (request) => isLocal(request.url(), url) || record(`request: ${request.url()}`));
  await page.goto(url + hash);
  const close = async () => {
    await context.close();
    if (problems.length > 0) throw new Error(`${path}: ${problems.length} problems\n  ${problems.join("\n  ")}`);
  };
  return { page, problems, close };
}

function isLocal(requested, url) {
  return requested.split("#")[0] === url || /^(data|blob):/.test(requested);
}

/** Opens a file and calls `action` with its page. Throws if there were problems. */
export async function withPage(path, options, action) {
  const { page, close } = await open(path, options);
  try {
    await action(page);
  } catch (error) {
    await saveScreenshot(page, "failed").catch(() => {});
    throw error;
  } finally {
    await close();
  }
}

/** Saves a screenshot in the directory $SHOTS, if that variable is set. */
export async function saveScreenshot(target, name) {
  if (!process.env.SHOTS) return;
  mkdirSync(process.env.SHOTS, { recursive: true });
  await target.screenshot({ path: join(process.env.SHOTS, `${name}.png`) });
}

/** Waits until the report has mounted all plots. */
export const ready = (page) => page.waitForSelector("body[data-ready]", { state: "attached" });

/**
 * Waits until pending view changes have been drawn. On a busy machine, `drawLazily` debounces a redraw by
 * 120 ms. A longer timer that starts later also fires later, however slow the machine is.
 */
export const settled = (page) => page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(done, 130)))));

/** Shows a tab, and waits until it is drawn. */
export async function openTab(page, id) {
  await page.click(`nav a[href="#${id}"]`);
  await settled(page);
}

/** Shows the timeline of the whole run, without an excerpt or a followed value. */
export async function showWholeRun(page) {
  await openTab(page, "timeline");
  await page.click("#whole-run");
  await settled(page);
}

/** Searches the timeline for `text`, and returns the summary of the results. */
export async function search(page, text) {
  await page.fill("input[type=search]", "");
  await page.locator("#diagram .announcement:empty").waitFor({ state: "attached" });
  await page.fill("input[type=search]", text);
  await page.locator("#diagram .announcement", { hasText: "contain this text" }).waitFor();
  return textOf(page, "#diagram .announcement");
}

/** Returns the drop-down list of the timeline's filter that has this label. */
export const filterField = (page, label) => page.locator(".filter label", { hasText: new RegExp(`^${label}`) }).locator("select");

/** Expands the charts that are collapsed because they are flat. */
export const expandFlatCharts = (page) => page.locator("details.flat").evaluateAll((charts) => charts.forEach((chart) => (chart.open = true)));

/**
 * Returns the trimmed text of the first element that matches `selector`, once pending view changes
 * have been drawn. Each plot is debounced separately, so the list can already show an excerpt while
 * the slower diagram still shows the whole run.
 */
export async function textOf(page, selector) {
  await settled(page);
  return withPlainSpaces(await page.locator(selector).first().textContent()).trim();
}

/** Replaces the no-break spaces between numbers and their units with ordinary spaces. */
export const withPlainSpaces = (text) => text.replaceAll("\u00a0", " ");
