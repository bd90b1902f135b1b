// Canvas drawing helpers. Colors are CSS variables, so `style.css` defines the light, dark and
// print themes. Color is never the only carrier of information: shapes and markers differ too.

const colors = new Map();
const themeListeners = [];
const printListeners = [];

/** Returns the current value of a CSS color variable, as in `color("--bad")`. */
export function color(name) {
  if (!colors.has(name)) colors.set(name, getComputedStyle(document.documentElement).getPropertyValue(name).trim() || "#888");
  return colors.get(name);
}

/** Registers a callback for theme changes: between light and dark, or around printing. */
export const onThemeChange = (callback) => themeListeners.push(callback);

/** Registers a callback that runs before printing. It must draw synchronously to be printed. */
export const onPrint = (callback) => printListeners.push(callback);

function themeChanged() {
  colors.clear();
  for (const callback of themeListeners) callback();
}

// The `.printing` class selects the light theme and the width of the paper.
function setPrinting(enabled) {
  document.documentElement.classList.toggle("printing", enabled);
  themeChanged();
  // Use an index loop, so that listeners registered by other listeners are called too.
  for (let i = 0; enabled && i < printListeners.length; i += 1) printListeners[i]();
}

if (typeof matchMedia !== "undefined") {
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", themeChanged);
  addEventListener("beforeprint", () => setPrinting(true));
  addEventListener("afterprint", () => setPrinting(false));
}

/** Returns the color variable of the `i`th series in a chart. */
export const seriesColor = (i) => `--n${i % 8}`;
export const DASHES = [[], [7, 3], [2, 2.5], [9, 3, 2, 3]];

export const canvasFont = (size = 11, weight = "") => `${weight} ${size}px system-ui, sans-serif`;

/** Resizes and clears a canvas. Returns a context whose units are CSS pixels. */
export function sizedContext(canvas, width, height) {
  const ratio = window.devicePixelRatio || 1;
  const [pixelWidth, pixelHeight] = [Math.round(width * ratio), Math.round(height * ratio)];
  if (canvas.width !== pixelWidth) canvas.width = pixelWidth;
  if (canvas.height !== pixelHeight) canvas.height = pixelHeight;
  canvas.style.width = `${width}px`;
  canvas.style.height = `${height}px`;
  const context = canvas.getContext("2d");
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  context.clearRect(0, 0, width, height);
  return context;
}

/** Calls `draw` with painting clipped to a rectangle. */
export function withClip(context, { left, right, top, bottom }, draw) {
  context.save();
  context.beginPath();
  context.rect(left, top, right - left, bottom - top);
  context.clip();
  draw();
  context.restore();
}

/** Strokes a line through `[x, y]` points. */
export function strokeLine(context, ...points) {
  context.beginPath();
  points.forEach(([x, y], i) => (i === 0 ? context.moveTo(x, y) : context.lineTo(x, y)));
  context.stroke();
}

/** Strokes a diagonal cross of radius `r` around a point. */
export function strokeCross(context, x, y, r) {
  strokeLine(context, [x - r, y - r], [x + r, y + r]);
  strokeLine(context, [x - r, y + r], [x + r, y - r]);
}

/**
 * Truncates `text` to `maxWidth` pixels, but keeps its last `tail` characters. Returns "" if too little
 * would be left to read.
 */
export function fitText(context, text, maxWidth, tail = 0) {
  if (context.measureText(text).width <= maxWidth) return text;
  const shorten = (length) => `${text.slice(0, length)}…${text.slice(text.length - tail)}`;
  let length = Math.min(text.length, Math.floor(maxWidth / 4));
  while (length > 2 && context.measureText(shorten(length)).width > maxWidth) length -= 1;
  return length > 2 ? shorten(length) : "";
}

/** Draws text. `halo` adds an outline in the background color, to keep it legible over lines. */
export function drawText(context, text, x, y, { color: colorName = "--fg", font = canvasFont(), align = "left", baseline = "middle", halo = false } = {}) {
  context.font = font;
  context.textAlign = align;
  context.textBaseline = baseline;
  if (halo) {
    context.lineJoin = "round";
    context.lineWidth = 3.5;
    context.strokeStyle = color("--bg");
    context.strokeText(text, x, y);
    context.lineWidth = 1;
  }
  context.fillStyle = color(colorName);
  context.fillText(text, x, y);
}

const hatches = new Map();

/** Returns a fill pattern in a color. `pattern` is `rising`, `falling`, `horizontal` or `dots`. */
export function hatch(context, pattern, colorName) {
  const value = color(colorName);
  const key = `${pattern} ${value}`;
  if (!hatches.has(key)) hatches.set(key, context.createPattern(hatchTile(pattern, value), "repeat"));
  return hatches.get(key);
}

function hatchTile(pattern, value) {
  const side = 8;
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = side;
  const context = canvas.getContext("2d");
  context.strokeStyle = context.fillStyle = value;
  context.lineWidth = 1.2;
  const [low, high] = pattern === "rising" ? [side + 1, -1] : [-1, side + 1];
  if (pattern === "horizontal") strokeLine(context, [0, 4], [side, 4]);
  else if (pattern === "dots") for (const offset of [1, 5]) context.fillRect(offset, offset, 2, 2);
  // Extend the diagonals past the corners, so that tiles join without a gap.
  else for (const shift of [-side, 0, side]) strokeLine(context, [shift - 1, low], [shift + side + 1, high]);
  return canvas;
}

/**
 * Builds a legend. Each entry is `[text, paint]`, where `paint(context)` draws a sample of
 * 30 × 14 pixels.
 */
export function legend(entries) {
  const list = document.createElement("ul");
  list.className = "legend";
  for (const [text, paint] of entries) {
    const item = document.createElement("li");
    const sample = document.createElement("canvas");
    sample.setAttribute("aria-hidden", "true");
    item.append(sample, text);
    list.append(item);
    const draw = () => paint(sizedContext(sample, 30, 14));
    draw();
    onThemeChange(draw);
  }
  return list;
}
