// Lints workflows with actionlint. Usage: lint.mjs TOOLS FILE…
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

const [tools, ...files] = process.argv.slice(2);
const require = createRequire(join(tools, "package.json"));
const { createLinter } = await import(require.resolve("actionlint").replace(/\.cjs$/, ".mjs"));

// A linter crashes when it is reused for several large files, so each file gets a new one.
async function lint(text, file) {
  const linter = await createLinter();
  return linter(text, file);
}

// Sanity check: the linter must reject a broken workflow.
const broken = "on: push\njobs:\n  a:\n    runs-on: ubuntu-latest\n    steps:\n      - run: echo ${{ nothing.at }}\n";
if ((await lint(broken, "broken.yml")).length === 0) {
  console.error("actionlint accepted a broken workflow");
  process.exit(1);
}
let failed = false;
for (const file of files) {
  for (const { line, column, message, kind } of await lint(readFileSync(file, "utf8"), file)) {
    // This build of actionlint is from 2022, and does not know the newer runners.
    if (kind === "runner-label") continue;
    failed = true;
    console.error(`${file}:${line}:${column}: ${message} [${kind}]`);
  }
}
process.exit(failed ? 1 : 0);
