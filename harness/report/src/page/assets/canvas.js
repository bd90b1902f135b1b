// What things look like on canvases. Colours are variables of `style.css`, so that light, dark and
// paper are decided there. Nothing is told by its colour alone: it has a form or a sign as well.

const colors = new Map();
const themeListeners = [];
const paperListeners = [];

/** The present value of a CSS variable, such as `color("--bad")`. */
export function color(name) {
  if (!colors.has(name)) colors.set(name, getComputedStyle(document.documentElement).getPropertyValue(name).trim() || "#888");
  return colors.get(name);
}

/** Calls back when colours have changed: dark or light was chosen, or paper is near. */
export const onThemeChange = (callback) => themeListeners.push(callback);

/** Calls back before the page is printed; what is not drawn when it returns is not on paper. */
export const onPaper = (callback) => paperListeners.push(callback);

function themeChanged() {
  colors.clear();
  for (const callback of themeListeners) callback();
}

// On paper everything is light and as wide as the paper: see `.printing`.
function printing(on) {
  document.documentElement.classList.toggle("printing", on);
  themeChanged();
  // What one of them adds is called as well.
  for (let i = 0; on && i < paperListeners.length; i += 1) paperListeners[i]();
}

if (typeof matchMedia !== "undefined") {
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", themeChanged);
  addEventListener("beforeprint", () => printing(true));
  addEventListener("afterprint", () => printing(false));
}

/** The colour variable and the dash of the `i`th of several lines. */
export const seriesColor = (i) => `--n${i % 8}`;
export const DASHES = [[], [7, 3], [2, 2.5], [9, 3, 2, 3]];

export const canvasFont = (size = 11, weight = "") => `${weight} ${size}px system-ui, sans-serif`;

/** Gives a canvas its size in CSS pixels and a context that draws in them. */
export function sizedContext(canvas, width, height) {
  const ratio = window.devicePixelRatio || 1;
  const [across, down] = [Math.round(width * ratio), Math.round(height * ratio)];
  if (canvas.width !== across) canvas.width = across;
  if (canvas.height !== down) canvas.height = down;
  canvas.style.width = `${width}px`;
  canvas.style.height = `${height}px`;
  const context = canvas.getContext("2d");
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  context.clearRect(0, 0, width, height);
  return context;
}

/** Lets `draw` paint within a box only. */
export function clipped(context, { left, right, top, bottom }, draw) {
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

/** Strokes a cross around a point. */
export function strokeCross(context, x, y, r) {
  strokeLine(context, [x - r, y - r], [x + r, y + r]);
  strokeLine(context, [x - r, y + r], [x + r, y - r]);
}

/** As much of a text as fits into `room` pixels; nothing if that is too little to be read. */
export function fitted(context, text, room) {
  if (context.measureText(text).width <= room) return text;
  let length = Math.min(text.length, Math.floor(room / 4));
  while (length > 2 && context.measureText(`${text.slice(0, length)}…`).width > room) length -= 1;
  return length > 2 ? `${text.slice(0, length)}…` : "";
}

/** Writes text; `look` is `{ color, font, align, base }`. A rim of paper lets it be read across lines. */
export function write(context, text, x, y, { color: name = "--ink", font = canvasFont(), align = "left", base = "middle", rim = false } = {}) {
  context.font = font;
  context.textAlign = align;
  context.textBaseline = base;
  if (rim) {
    context.lineJoin = "round";
    context.lineWidth = 3.5;
    context.strokeStyle = color("--paper");
    context.strokeText(text, x, y);
    context.lineWidth = 1;
  }
  context.fillStyle = color(name);
  context.fillText(text, x, y);
}

const hatches = new Map();

/** A fill of lines in a colour: `rising`, `falling`, `level`, or `dots`. */
export function hatch(context, form, name) {
  const value = color(name);
  const key = `${form} ${value}`;
  if (!hatches.has(key)) hatches.set(key, context.createPattern(hatchTile(form, value), "repeat"));
  return hatches.get(key);
}

function hatchTile(form, value) {
  const side = 8;
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = side;
  const pen = canvas.getContext("2d");
  pen.strokeStyle = pen.fillStyle = value;
  pen.lineWidth = 1.2;
  const [low, high] = form === "rising" ? [side + 1, -1] : [-1, side + 1];
  if (form === "level") strokeLine(pen, [0, 4], [side, 4]);
  else if (form === "dots") for (const at of [1, 5]) pen.fillRect(at, at, 2, 2);
  // Diagonals are drawn past the corners, so that tiles meet without a gap.
  else for (const shift of [-side, 0, side]) strokeLine(pen, [shift - 1, low], [shift + side + 1, high]);
  return canvas;
}

/** What signs mean: `entries` are `[text, paint(context)]`, drawn on 30 × 14 pixels by the code that draws them elsewhere. */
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
