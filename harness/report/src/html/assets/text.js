// Text formatting: escapes untrusted text, and formats numbers with their units.

// The characters that `swelkie_protocol::text::needs_escape` escapes, apart from the tab, and lone
// surrogates. Joiners are safe, and Persian words and emoji need them.
const UNSAFE_CHARACTERS = /(?!\t)[\p{Cc}\p{Cs}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff\ufffe\uffff]/gu;

/** Escapes unsafe characters. Text longer than `max` is truncated, and its length is appended. */
export function escapeText(text, max = 200) {
  const full = String(text);
  const prefix = full.length > max ? full.slice(0, max) : full;
  const escaped = prefix.replace(UNSAFE_CHARACTERS, (character) => `\\u{${character.codePointAt(0).toString(16)}}`);
  return full.length > max ? `${escaped}… (${formatCount(full.length)} characters)` : escaped;
}

/**
 * Replaces the `\uXXXX` escapes of characters beyond ASCII in JSON text with those characters. The
 * result is equivalent JSON. Some libraries, such as Python's, escape all such characters.
 */
export function unescapeJson(json) {
  // Match an escaped backslash too, so that its second half does not start an escape.
  return json.replace(/\\\\|\\u(?!00[0-7])([0-9a-fA-F]{4})/g, (escape, code) => (code ? String.fromCharCode(parseInt(code, 16)) : escape));
}

/** Joins a number and its unit with a no-break space, so that they stay on one line. */
function withUnit(number, unit) {
  return `${number}\u00a0${unit}`;
}

/** Formats a time in the run, such as `6.307 s`. */
export function formatTime(ns) {
  return formatTimes([ns])[0];
}

/** Formats ascending times, with up to six decimals if three would make different times look equal. */
export function formatTimes(times) {
  const isEnough = (digits) => times.every((ns, i) => i === 0 || ns === times[i - 1] || (ns / 1e9).toFixed(digits) !== (times[i - 1] / 1e9).toFixed(digits));
  const digits = [3, 4, 5].find(isEnough) ?? 6;
  return times.map((ns) => (Number.isFinite(ns) ? withUnit((ns / 1e9).toFixed(digits), "s") : "never"));
}

/** Formats the time of an event as `swelkie show --timeline` does, and as `--at` takes it. */
export function formatExactTime(ns) {
  return `${(Math.floor(ns / 1e3) / 1e6).toFixed(6)}s`;
}

/** Formats a duration to three significant digits, such as `81.2 ms`, `1.40 s` or `2 min 5 s`. */
export function formatDuration(ns) {
  if (!Number.isFinite(ns)) return "–";
  const size = Math.abs(ns);
  if (size === 0) return withUnit(0, "s");
  if (size < 999.5) return withUnit(threeDigits(ns), "ns");
  if (size < 999.5e3) return withUnit(threeDigits(ns / 1e3), "µs");
  if (size < 999.5e6) return withUnit(threeDigits(ns / 1e6), "ms");
  if (size < 119.5e9) return withUnit(threeDigits(ns / 1e9), "s");
  const seconds = Math.round(ns / 1e9);
  return `${withUnit(Math.trunc(seconds / 60), "min")} ${withUnit(Math.abs(seconds % 60), "s")}`;
}

/** Formats a count with thousands separators, or a small fraction to about three digits. */
export function formatCount(number) {
  if (!Number.isFinite(number)) return "–";
  if (!Number.isInteger(number) && Math.abs(number) < 999.5) return threeDigits(number);
  return Math.round(number).toString().replace(/\B(?=(\d{3})+$)/g, ",");
}

/** Formats a size, such as `512 B`, `1.50 KiB` or `3.20 MiB`. */
export function formatBytes(bytes) {
  if (!Number.isFinite(bytes)) return "–";
  let size = bytes;
  let unit = 0;
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  while (Math.abs(size) >= 1023.5 && unit < units.length - 1) {
    size /= 1024;
    unit += 1;
  }
  return withUnit(unit === 0 ? formatCount(size) : threeDigits(size), units[unit]);
}

function threeDigits(number) {
  const size = Math.abs(number);
  if (Number.isInteger(number) && size < 1000) return String(number);
  if (size < 9.995) return number.toFixed(2);
  if (size < 99.95) return number.toFixed(1);
  return number.toFixed(0);
}

/** Formats a count with a noun, such as `1 message` or `12,345 messages`. */
export function pluralize(n, singular, plural = `${singular}s`) {
  return `${formatCount(n)} ${n === 1 ? singular : plural}`;
}

/** Formats a fraction as a percentage, such as `12.5 %`. */
export function formatPercent(fraction) {
  return withUnit(Number((fraction * 100).toFixed(1)), "%");
}
