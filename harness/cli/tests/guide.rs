//! Runs the examples in the README and the guide, and checks their documented output.
//!
//! Code blocks are interpreted as follows:
//!
//! ```text
//!   This is `faults.toml`:    the next block creates that file for all later examples
//!   ... in `my_node.py`:      the next block, a `diff`, patches that file
//!   sh                        must succeed
//!   console                   must print the output shown; `…` matches anything
//!   … --language python       later examples run in a project of that template
//!   json                      a request and its reply
//! ```
//!
//! Each example runs in a new directory. Examples run concurrently, except that simulations of
//! external programs are CPU-bound and run one at a time. The examples of the Rust tutorial instead
//! run in order, in the crate that the first one creates.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Mutex;

use regex_lite::Regex;
use serde_json::{Value, json};
use swelkie_engine::services;
use swelkie_faults::FaultKind;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Seed};
use swelkie_workloads::registry;

use crate::common::{binary, plain_command, program, split_words};

/// Shell prelude that redirects `cargo run` to a prebuilt binary and shortens waits.
///
/// The guide also uses `cargo run` in the crate that `swelkie new --strategy` writes. Other commands
/// of Cargo run only in the crate of the Rust tutorial.
const PRELUDE: &str = r#"
cargo() {
    if [[ $1 = run && $* =~ mine|compare.toml ]]; then
        shift 2
        "${SWELKIE%/*}/examples/mine" "$@"
    elif [ "$1" = run ]; then
        while [ "$1" != -- ]; do shift; done
        shift
        swelkie "$@" --seed 1 --agreement 0
    elif [ -e src/runtime.rs ]; then
        command cargo "$@"
    fi
}
swelkie() { command swelkie "$@" $more; }
"#;

/// The programs that `swelkie new --language python` writes, by name.
const PYTHON_PROJECT: [(&str, &str); 2] = [
    ("node.py", include_str!("../templates/python/node.py")),
    ("runtime.py", include_str!("../templates/python/runtime.py")),
];

/// The page whose examples build a crate.
const RUST_TUTORIAL: &str = "gossip-in-rust.md";

/// Separator between the outputs of consecutive commands.
const SEPARATOR: &str = "\u{1}";

/// Returns the README, the pages for contributors and the guide's pages, by path.
fn pages() -> BTreeMap<PathBuf, String> {
    let harness = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    let guide = fs::read_dir(harness.join("guide")).unwrap();
    let files = guide.map(|file| file.unwrap().path());
    let pages = files.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    pages
        .chain([
            harness.join("../README.md"),
            harness.join("README.md"),
            harness.join("ARCHITECTURE.md"),
            harness.join("../.github/CONTRIBUTING.md"),
        ])
        .map(|path| (path.clone(), fs::read_to_string(path).unwrap()))
        .collect()
}

/// An example, with the files defined earlier on its page.
struct Example {
    /// `true` if the example includes the expected output.
    console: bool,
    text: String,
    files: BTreeMap<String, String>,
}

impl Example {
    fn needs_jq(&self) -> bool {
        self.text.split_whitespace().any(|word| word == "jq")
    }

    fn needs_tracer(&self) -> bool {
        let has = |words: &[&str]| words.iter().any(|word| self.text.contains(word));
        let simulates = has(&["--sim"]) || has(&["swelkie hunt"]) && !has(&["--live"]);
        has(&["swelkie doctor"]) || has(&["--bin ", "--client ", "--language "]) && simulates
    }
}

fn examples(page: &str) -> Vec<Example> {
    let file_name = Regex::new(r"`((?:src/)?[\w.]+)`:\s*$").unwrap();
    let mut examples = Vec::new();
    let mut files = BTreeMap::new();
    let parts: Vec<&str> = page.split("\n```").collect();
    let (pairs, _) = parts.as_chunks::<2>();
    for [prose, block] in pairs {
        let (language, text) = block.split_once('\n').expect("empty code block");
        let text = format!("{text}\n");
        let file = file_name.captures(prose).map(|found| found[1].to_owned());
        match (language, file) {
            ("sh" | "console", _) => {
                let creates_project = text.contains("--language python");
                examples.push(Example {
                    console: language == "console",
                    text,
                    files: files.clone(),
                });
                if creates_project {
                    files.extend(PYTHON_PROJECT.map(|(name, text)| (name.into(), text.into())));
                }
            }
            ("diff", Some(file)) => {
                let text = apply_diff(&files[&file], &text);
                files.insert(file, text);
            }
            (_, Some(file)) => drop(files.insert(file, text)),
            _ => {}
        }
    }
    examples
}

/// Applies `diff` to `file`. Lines without a diff prefix mark omitted context.
fn apply_diff(file: &str, diff: &str) -> String {
    let mut lines: Vec<&str> = file.lines().collect();
    let mut cursor = 0;
    for line in diff.lines() {
        if let Some(added) = line.strip_prefix('+') {
            lines.insert(cursor, added);
            cursor += 1;
        } else if let Some(context) = line.strip_prefix([' ', '-']) {
            let found = lines[cursor..].iter().position(|line| *line == context);
            cursor += found.unwrap_or_else(|| panic!("diff line not found in the file: {context}"));
            if line.starts_with('-') {
                lines.remove(cursor);
            } else {
                cursor += 1;
            }
        }
    }
    lines.join("\n") + "\n"
}

/// Returns an example's commands with their expected output, or `None` if only success is required.
fn commands(example: &Example) -> Vec<(String, Option<&str>)> {
    if !example.console {
        return vec![(format!("(set -e\n{})", example.text), None)];
    }
    let text = example
        .text
        .strip_prefix("$ ")
        .expect("a console block must start with a command");
    let commands = text.trim_end().split("\n$ ");
    let parts = commands.map(|text| text.split_once('\n').unwrap_or((text, "")));
    parts
        .map(|(command, expected)| (command.to_owned(), Some(expected)))
        .collect()
}

/// Returns `true` if the output matches. For `live` runs, numbers may differ and extra lines may
/// appear.
fn output_matches(expected: &str, printed: &str, live: bool) -> bool {
    let spaces = Regex::new("[ \t]+").unwrap();
    let numbers = Regex::new(r"\d([\d.]|,\d)*( (µs|ms|s)\b)?").unwrap();
    let normalize = |text: &str| {
        let text = spaces.replace_all(text.trim(), " ").replace(" \n", "\n");
        if live {
            numbers.replace_all(&text, "0").into_owned()
        } else {
            text
        }
    };
    let mut pattern = regex_lite::escape(&normalize(expected));
    if live {
        pattern = pattern.replace('\n', "…");
    }
    let pattern = format!("^{}$", pattern.replace('…', "(?s:.*)"));
    Regex::new(&pattern).unwrap().is_match(&normalize(printed))
}

/// Returns options that make `command` cheaper, and change only numbers that are not compared.
fn shortcut(command: &str, expected: Option<&str>) -> &'static str {
    let expects_invalid = expected.is_some_and(|expected| expected.starts_with("INVALID"));
    if command.contains("--bin ") && expects_invalid {
        // Lost values never reappear, so shorten the recovery of runs that are expected to fail.
        "--recovery 2s"
    } else {
        ""
    }
}

/// Runs an example in `directory`, and describes the first mismatch.
fn run(example: &Example, directory: &Path) -> Result<(), String> {
    static CPU_BOUND: Mutex<()> = Mutex::new(());
    let is_cpu_bound = example.text.contains("--bin ") && example.text.contains("--sim");
    let _guard = is_cpu_bound.then(|| CPU_BOUND.lock().unwrap());
    for (name, text) in &example.files {
        let file = directory.join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let commands = commands(example);
    let mut script = format!("PATH=${{SWELKIE%/*}}:$PATH\n{PRELUDE}status=0\n");
    for (command, expected) in &commands {
        let more = shortcut(command, *expected);
        // Restore the previous command's exit status, for examples that use `$?`.
        script += &format!("more='{more}'; (exit $status)\n{command}\n");
        script += &format!("status=$?; printf '{SEPARATOR}%s{SEPARATOR}' $status\n");
    }
    // Keep the compiled dependencies of the Rust tutorial for the next run of the test.
    let build_directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("guide");
    let output = plain_command(Path::new("bash"))
        .args(["-c", &script])
        .current_dir(directory)
        .env("CARGO_BUILD_BUILD_DIR", build_directory)
        .env("CARGO_TARGET_DIR", "target")
        // No example needs debug information, which slows down every build.
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("SWELKIE", binary())
        .env("LC_ALL", "C.UTF-8")
        .output()
        .expect("failed to start bash");
    let out = String::from_utf8_lossy(&output.stdout);
    let err = String::from_utf8_lossy(&output.stderr);
    let mut parts = out.split(SEPARATOR);
    for (command, expected) in &commands {
        let printed = parts.next().unwrap_or_default();
        let status = parts.next().unwrap_or_default();
        let runs_program = command.contains("--bin ") || command.contains("--contender ");
        let is_match = match expected {
            None | Some("") => status == "0",
            Some(expected) => output_matches(expected, printed, runs_program),
        };
        if !is_match {
            return Err(format!(
                "$ {command}\n{printed}\n{err}\nexit status {status}"
            ));
        }
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn examples_match_their_output() {
    let count = check_examples(|example| !example.needs_jq() && !example.needs_tracer());
    assert!(count > 5, "{count} examples");
}

#[test]
#[ignore = "slow"]
fn simulated_examples_match_their_output() {
    assert!(check_examples(|example| !example.needs_jq() && example.needs_tracer()) > 0);
}

#[test]
#[ignore = "needs jq"]
fn jq_examples_match_their_output() {
    assert!(check_examples(Example::needs_jq) > 0);
}

#[test]
#[ignore = "builds a crate"]
fn rust_tutorial_matches_its_output() {
    let (_, page) = pages()
        .into_iter()
        .find(|(path, _)| path.ends_with(RUST_TUTORIAL))
        .unwrap();
    follow_tutorial(&page);

    // A reader may skip the profiling, on which no step depends. Step 5 replaces the whole program.
    let (before, rest) = page.split_once("\n### When does the lock matter?").unwrap();
    let (_, rest) = rest.split_once("\n## 2.").unwrap();
    let (after, _) = rest.split_once("\n## 5.").unwrap();
    follow_tutorial(&format!("{before}{after}"));
}

/// Runs the examples of `page` in order, in the crate that the first one creates.
fn follow_tutorial(page: &str) {
    let examples = examples(page);
    let (setup, steps) = examples.split_first().unwrap();
    assert!(steps.len() > 4, "{} steps", steps.len());

    let directory = tempfile::tempdir().unwrap();
    run(setup, directory.path()).unwrap_or_else(|mismatch| panic!("{mismatch}"));

    let project = directory.path().join("gossip");
    let failures: Vec<String> = steps
        .iter()
        .filter_map(|step| run(step, &project).err())
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// The README shows a live run. This test simulates it, so that the lines do not depend on timing.
#[test]
fn first_command_of_the_readme_prints_its_summary() {
    let readme = include_str!("../../../README.md");
    let (_, rest) = readme.split_once("\ncargo run -- ").unwrap();
    let (arguments, rest) = rest.split_once('\n').unwrap();
    let (_, rest) = rest.split_once("```text\n").unwrap();
    let (summary, _) = rest.split_once("```").unwrap();

    // A simulation reports its duration in other words.
    let lines: Vec<&str> = summary
        .lines()
        .filter(|line| !line.starts_with("seed "))
        .collect();
    let expected = lines.join("\n");

    let directory = tempfile::tempdir().unwrap();
    let output = program()
        .args(split_words(arguments))
        .arg("--sim")
        .current_dir(&directory)
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output_matches(&expected, &printed, true), "{printed}");
}

/// Runs the selected examples concurrently and fails if any of them prints something else.
/// Returns the number of examples.
fn check_examples(is_selected: fn(&Example) -> bool) -> usize {
    let mut count = 0;
    let mut pages = pages();
    pages.retain(|path, _| !path.ends_with(RUST_TUTORIAL));
    let failures: Vec<String> = std::thread::scope(|scope| {
        let mut runs = Vec::new();
        for (path, page) in &pages {
            for example in examples(page).into_iter().filter(is_selected) {
                let directory = tempfile::tempdir().unwrap();
                runs.push((path, scope.spawn(move || run(&example, directory.path()))));
            }
        }
        count = runs.len();
        let results = runs
            .into_iter()
            .map(|(path, run)| (path, run.join().unwrap()));
        results
            .filter_map(|(path, run)| Some(format!("{}: {}", path.display(), run.err()?)))
            .collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    count
}

/// Returns the lines of a page that are outside its code blocks.
fn prose_lines(page: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut is_in_block = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            is_in_block = !is_in_block;
        } else if !is_in_block {
            lines.push(line);
        }
    }
    lines
}

/// Returns the anchors that GitHub gives to the headings of a page, in order.
///
/// GitHub takes the visible text of a heading in lowercase, removes all punctuation except `-` and
/// `_`, and replaces each space with `-`. If that anchor is taken, it appends `-1`, `-2` and so on.
fn anchors(page: &str) -> Vec<String> {
    let link_target = Regex::new(r"\]\([^)]*\)").unwrap();
    let mut anchors: Vec<String> = Vec::new();
    for line in prose_lines(page) {
        let title = line.trim_start_matches('#');
        let is_heading = line.starts_with('#') && title.starts_with(' ');
        if !is_heading {
            continue;
        }

        let mut slug = link_target.replace_all(title.trim(), "").to_lowercase();
        slug.retain(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        let slug = slug.replace(' ', "-");

        let mut anchor = slug.clone();
        let mut repetitions = 0;
        while anchors.contains(&anchor) {
            repetitions += 1;
            anchor = format!("{slug}-{repetitions}");
        }
        anchors.push(anchor);
    }
    anchors
}

#[test]
fn anchors_follow_the_rule_of_github() {
    let page = [
        "# 3. Key-value stores (`lin_kv`)",
        "```sh",
        "# A comment",
        "```",
        "## Is 63% [enough](lab.md)?",
        "#not-a-heading",
        "## Faults & seeds",
        "### Faults & seeds",
    ];
    let expected = [
        "3-key-value-stores-lin_kv",
        "is-63-enough",
        "faults--seeds",
        "faults--seeds-1",
    ];
    assert_eq!(anchors(&page.join("\n")), expected);
}

#[test]
fn links_lead_to_files_and_headings() {
    // Captures the file and the anchor, either of which may be absent. A URL contains a colon, and
    // does not match.
    let link = Regex::new(r"\]\(([^)#:]+)?(?:#([^)]*))?\)").unwrap();
    let mut broken: Vec<String> = Vec::new();
    for (path, page) in pages() {
        let prose = prose_lines(&page).join("\n");
        for found in link.captures_iter(&prose) {
            let target = match found.get(1) {
                Some(file) => path.with_file_name(file.as_str()),
                None => path.clone(),
            };
            if !target.exists() {
                broken.push(format!("{}: no file {}", path.display(), target.display()));
                continue;
            }

            if let Some(anchor) = found.get(2)
                && target.extension().is_some_and(|suffix| suffix == "md")
            {
                let anchor = anchor.as_str().to_owned();
                let text = fs::read_to_string(&target).unwrap();
                if !anchors(&text).contains(&anchor) {
                    let problem = format!("no heading #{anchor} in {}", target.display());
                    broken.push(format!("{}: {problem}", path.display()));
                }
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn paths_in_the_repository_exist() {
    // The directory of a run has a `nodes/` too, so this lists the directories of the crate.
    let source = Regex::new(
        r"\b((harness|workloads|checkers)/|nodes/(src|adapters|examples|libraries|templates))[\w./-]*",
    )
    .unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for (path, page) in pages() {
        for found in source.find_iter(&page) {
            let file = root.join(found.as_str());
            assert!(file.exists(), "{}: {}", path.display(), file.display());
        }
    }
}

/// Unlike the previous test, this one also rejects a path that does not start at the root.
#[test]
fn tour_of_the_code_names_existing_files() {
    let page = include_str!("../../ARCHITECTURE.md");
    let tour = page
        .split("\n## ")
        .find(|section| section.starts_with("Following one value"))
        .expect("the architecture page has a tour of the code");
    let prose = prose_lines(tour).join("\n");

    // Every second piece is between backticks.
    let code_spans = prose.split('`').skip(1).step_by(2);
    let files: Vec<&str> = code_spans
        .filter(|code| code.contains('/') || code.contains(".rs"))
        .collect();
    assert!(files.len() > 20, "{files:?}");

    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for file in files {
        assert!(root.join(file).exists(), "{file}");
    }
}

#[test]
fn map_lists_every_crate() {
    let map = include_str!("../../README.md");
    let harness = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for entry in fs::read_dir(harness).unwrap() {
        let entry = entry.unwrap();
        if entry.path().join("Cargo.toml").exists() {
            let row = format!("| `harness/{}` |", entry.file_name().to_string_lossy());
            assert!(map.contains(&row), "the map has no row {row}");
        }
    }
}

#[test]
fn summary_lists_every_page() {
    let pages = pages();
    let (_, summary) = pages
        .iter()
        .find(|(path, _)| path.ends_with("SUMMARY.md"))
        .unwrap();
    for name in pages
        .keys()
        .map(|path| path.file_name().unwrap().to_str().unwrap())
    {
        let listed = summary.contains(&format!("({name})"));
        let unlisted = [
            "README.md",
            "SUMMARY.md",
            "CONTRIBUTING.md",
            "ARCHITECTURE.md",
        ];
        assert!(listed || unlisted.contains(&name), "{name}");
    }
}

#[test]
fn metrics_page_explains_every_metric() {
    let page = include_str!("../../guide/metrics.md");
    let name = Regex::new(r"`([a-z*][a-z0-9.%*-]+)`").unwrap();
    let explained: Vec<Regex> = name
        .captures_iter(page)
        .map(|name| name[1].replace('.', r"\.").replace('*', ".+"))
        .map(|pattern| Regex::new(&format!("^{pattern}$")).unwrap())
        .collect();

    // The page explains that the name of an operation can follow `ops.`.
    let operation = Regex::new(r"^ops\.[^.]+\.(count|ok|fail|info|pending|latency)\b").unwrap();
    for entry in registry::WORKLOADS {
        let workload = registry::build(entry.name, &registry::Options::default()).unwrap();
        for name in swelkie_store::metric_catalog(&*workload).names() {
            let name = operation.replace(name, "ops.$1");
            let name = name
                .replace("g-set.", "broadcast.")
                .replace("pn-counter.", "g-counter.");
            assert!(
                explained.iter().any(|pattern| pattern.is_match(&name)),
                "{name}"
            );
        }
    }
}

#[test]
fn fault_page_lists_every_kind() {
    let page = include_str!("../../guide/fault-injection.md");
    let kinds: String = (page.lines().filter(|line| line.starts_with("| `")))
        .filter_map(|row| row.split('|').nth(1))
        .collect();
    for kind in FaultKind::ALL {
        assert!(kinds.contains(&format!("`{kind}`")), "{kind}");
    }
}

/// Extracts the example messages from `swelkie list` pages: requests as JSON lines, and replies.
fn messages(pages: &[String]) -> (String, Vec<Value>) {
    let mut requests = String::new();
    let mut replies = Vec::new();
    for page in pages {
        let output = program()
            .arg("list")
            .args(page.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{page}");
        let text = String::from_utf8(output.stdout).unwrap();
        for line in text.lines().filter(|line| line.starts_with('{')) {
            let message: Value = serde_json::from_str(line).expect(line);
            match message["body"].get("in_reply_to") {
                None => requests += &format!("{line}\n"),
                Some(_) => replies.push(message),
            }
        }
    }
    assert!(!replies.is_empty(), "{pages:?}");
    (requests, replies)
}

/// Sends `requests` to a built-in node one at a time and returns its replies. Service requests
/// from the node are answered in-process.
fn collect_replies(node: &str, requests: &str) -> Vec<Value> {
    let mut process = program()
        .args(["node", node])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = process.stdin.take().unwrap();
    let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
    let mut services = services::all();
    let mut rng = Seed(1).rng();
    let mut replies = Vec::new();
    for request in requests.lines() {
        writeln!(stdin, "{request}").unwrap();
        let parsed: Value = serde_json::from_str(request).unwrap();
        loop {
            let line = lines
                .next()
                .expect("the node exited without replying")
                .unwrap();
            let message: Value = serde_json::from_str(&line).unwrap();
            if message["dest"] == parsed["src"] {
                replies.push(message);
                break;
            }
            let service = services
                .iter_mut()
                .find(|service| message["dest"] == service.name());
            if let Some(service) = service {
                let body = service.handle(Endpoint(0), &Body::encode(&message["body"]), &mut rng);
                let body = std::str::from_utf8(body.as_bytes()).unwrap();
                let name = service.name();
                writeln!(stdin, r#"{{"src":"{name}","dest":"n0","body":{body}}}"#).unwrap();
            }
        }
    }
    drop(stdin);
    process.wait().unwrap();
    replies
}

#[test]
#[ignore = "slow"]
fn documented_workload_replies_match_nodes() {
    for workload in registry::checked_names() {
        let (requests, replies) =
            messages(&["workloads".to_owned(), format!("workloads {workload}")]);
        let node = match workload {
            "broadcast" => "flood",
            "lin-kv" => "lin-kv-proxy",
            "txn-list-append" | "txn-rw-register" => "txn",
            workload => workload,
        };
        // Generated IDs differ between runs.
        let without_id = |mut message: Value| {
            message["body"]["id"].take();
            message
        };
        let actual: Vec<_> = collect_replies(node, &requests)
            .into_iter()
            .map(without_id)
            .collect();
        let replies: Vec<_> = replies.into_iter().map(without_id).collect();
        assert_eq!(actual, replies, "{workload}");
    }
}

#[test]
fn documented_service_replies_match_services() {
    // This node sends each request in turn before it replies to `init`.
    const NODE: &str = r#"read -r init
        while read -r request <&3; do echo "$request"; read -r reply; done 3< "$0"
        echo '{"src": "n0", "dest": "c0", "body": {"type": "init_ok", "in_reply_to": 1}}'
        cat > /dev/null"#;
    let names = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];
    let (requests, replies) = messages(&names.map(|name| format!("services {name}")));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("requests");
    fs::write(&file, requests).unwrap();
    let mut test = program();
    test.current_dir(&directory)
        .args(["test", "-w", "echo", "--node-count", "1"]);
    test.args(["--time-limit", "0", "--bin", "bash", "--", "-c", NODE])
        .arg(&file);
    let output = test.output().unwrap();

    let journal = fs::read_to_string(directory.path().join("store/latest/messages.jsonl"));
    let journal = journal.unwrap();
    let sent = journal
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let actual = sent.filter(|line| names.iter().any(|name| line["src"] == *name));
    let envelope =
        |line: Value| json!({"src": line["src"], "dest": line["dest"], "body": line["body"]});
    let actual: Vec<Value> = actual.map(envelope).collect();
    assert_eq!(
        actual,
        replies,
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}
