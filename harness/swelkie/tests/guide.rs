//! README and guide say what the program does: their examples are run, and print what
//! stands below them.
//!
//! ```text
//!   This is `faults.toml`:    the block below is that file, for all examples after it
//!   ... in `my_node.py`:      a `diff` below changes the file
//!   sh                        has to succeed
//!   console                   has to print what it shows; `…` stands for anything
//!   json                      a request, and the reply that it gets
//! ```
//!
//! Every example runs in a new directory, all at the same time; but programs in virtual time,
//! which compute all the time, one after the other.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;

use regex_lite::Regex;
use serde_json::{Value, json};
use swelkie_engine::services;
use swelkie_network::Endpoint;
use swelkie_network::faults::FaultKind;
use swelkie_protocol::{Body, Seed};
use swelkie_workloads::registry::WORKLOADS;

use crate::common::{bounded, program};

/// What examples are run with: a program that is built already, and that waits no longer
/// than it has to.
const PRELUDE: &str = r#"
cargo() {
    if [ "$1" = run ]; then
        while [ "$1" != -- ]; do shift; done
        shift
        swelkie "$@" --seed 1 --agreement 0
    fi
}
swelkie() { command swelkie "$@" $more; }
"#;

/// Ends what a command printed.
const MARK: &str = "\u{1}";

/// README and the pages of the guide, by their paths.
fn pages() -> BTreeMap<PathBuf, String> {
    let harness = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    let guide = fs::read_dir(harness.join("guide")).unwrap();
    let files = guide.map(|file| file.unwrap().path());
    let pages = files.filter(|path| path.extension().is_some_and(|ending| ending == "md"));
    pages
        .chain([harness.join("../README.md")])
        .map(|path| (path.clone(), fs::read_to_string(path).unwrap()))
        .collect()
}

/// An example, and the files that its page has named before it.
struct Example {
    /// It shows what its commands print.
    console: bool,
    text: String,
    files: BTreeMap<String, String>,
}

impl Example {
    fn needs_jq(&self) -> bool {
        self.text.split_whitespace().any(|word| word == "jq")
    }
}

fn examples(page: &str) -> Vec<Example> {
    let named = Regex::new(r"`([\w.]+)`:\s*$").unwrap();
    let (mut examples, mut files) = (Vec::new(), BTreeMap::new());
    let parts: Vec<&str> = page.split("\n```").collect();
    for pair in parts.chunks_exact(2) {
        let (language, text) = pair[1].split_once('\n').expect("a block has lines");
        let text = format!("{text}\n");
        let file = named.captures(pair[0]).map(|found| found[1].to_owned());
        match (language, file) {
            ("sh" | "console", _) => examples.push(Example {
                console: language == "console",
                text,
                files: files.clone(),
            }),
            ("diff", Some(file)) => {
                let text = changed(&files[&file], &text);
                files.insert(file, text);
            }
            (_, Some(file)) => drop(files.insert(file, text)),
            _ => {}
        }
    }
    examples
}

/// A file as a diff changes it. Lines that begin otherwise than in a diff stand for others.
fn changed(file: &str, diff: &str) -> String {
    let mut lines: Vec<&str> = file.lines().collect();
    let mut at = 0;
    for line in diff.lines() {
        if let Some(added) = line.strip_prefix('+') {
            lines.insert(at, added);
            at += 1;
        } else if let Some(there) = line.strip_prefix([' ', '-']) {
            let found = lines[at..].iter().position(|line| *line == there);
            at += found.unwrap_or_else(|| panic!("not in the file: {there}"));
            if line.starts_with('-') {
                lines.remove(at);
            } else {
                at += 1;
            }
        }
    }
    lines.join("\n") + "\n"
}

/// The commands of an example, each with what it shows; nothing if it only has to succeed.
fn commands(example: &Example) -> Vec<(String, Option<&str>)> {
    if !example.console {
        return vec![(format!("(set -e\n{})", example.text), None)];
    }
    let text = example
        .text
        .strip_prefix("$ ")
        .expect("a console begins with a command");
    let commands = text.trim_end().split("\n$ ");
    let parts = commands.map(|text| text.split_once('\n').unwrap_or((text, "")));
    parts
        .map(|(command, shown)| (command.to_owned(), Some(shown)))
        .collect()
}

/// Whether a command printed what it shows. What real processes say differs in its numbers,
/// and in lines between.
fn fits(shown: &str, printed: &str, live: bool) -> bool {
    let spaces = Regex::new("[ \t]+").unwrap();
    let numbers = Regex::new(r"\d[\d.]*( (µs|ms|s)\b)?").unwrap();
    let plain = |text: &str| {
        let text = spaces.replace_all(text.trim(), " ").replace(" \n", "\n");
        match live {
            true => numbers.replace_all(&text, "0").into_owned(),
            false => text,
        }
    };
    let mut pattern = regex_lite::escape(&plain(shown));
    if live {
        pattern = pattern.replace('\n', "…");
    }
    let pattern = format!("^{}$", pattern.replace('…', "(?s:.*)"));
    Regex::new(&pattern).unwrap().is_match(&plain(printed))
}

/// Runs an example; says what is wrong with it.
fn run(example: &Example) -> Result<(), String> {
    static COMPUTING: Mutex<()> = Mutex::new(());
    let computes = example.text.contains("--bin ") && example.text.contains("--sim");
    let _turn = computes.then(|| COMPUTING.lock().unwrap());
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in &example.files {
        let file = directory.path().join(name);
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let commands = commands(example);
    let mut script = format!("PATH=${{SWELKIE%/*}}:$PATH\n{PRELUDE}status=0\n");
    for (command, shown) in &commands {
        // What is lost stays lost, however long nodes are given to recover.
        let lost =
            command.contains("--bin ") && shown.is_some_and(|shown| shown.starts_with("INVALID"));
        let more = if lost { "--recovery 2s" } else { "" };
        // Each command finds the status of the one before.
        script += &format!("more='{more}'; (exit $status)\n{command}\n");
        script += &format!("status=$?; printf '{MARK}%s{MARK}' $status\n");
    }
    let output = bounded(Command::new("bash"))
        .args(["-c", &script])
        .current_dir(directory.path())
        .env("SWELKIE", program().get_program())
        .env("LC_ALL", "C.UTF-8")
        .env_remove("CLICOLOR_FORCE")
        .env_remove("GITHUB_ACTIONS")
        .env_remove("GITLAB_CI")
        .stdin(Stdio::null())
        .output()
        .expect("bash starts");
    let (out, err) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    let mut parts = out.split(MARK);
    for (command, shown) in &commands {
        let printed = parts.next().unwrap_or_default();
        let status = parts.next().unwrap_or_default();
        let right = match shown {
            None | Some("") => status == "0",
            Some(shown) => fits(shown, printed, command.contains("--bin ")),
        };
        if !right {
            return Err(format!(
                "$ {command}\n{printed}\n{err}\nexit status {status}"
            ));
        }
    }
    Ok(())
}

#[test]
fn every_example_prints_what_stands_below_it() {
    let count = check_examples(|example| !example.needs_jq());
    assert!(count > 5, "{count} examples");
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs jq")]
fn jq_examples_match_their_output() {
    assert!(check_examples(Example::needs_jq) > 0);
}

/// Runs the selected examples concurrently and fails if any of them prints something else.
/// Returns the number of examples.
fn check_examples(is_selected: fn(&Example) -> bool) -> usize {
    let mut count = 0;
    let pages = pages();
    let wrong: Vec<String> = std::thread::scope(|scope| {
        let mut runs = Vec::new();
        for (path, page) in &pages {
            for example in examples(page).into_iter().filter(is_selected) {
                runs.push((path, scope.spawn(move || run(&example))));
            }
        }
        count = runs.len();
        let ended = runs
            .into_iter()
            .map(|(path, run)| (path, run.join().unwrap()));
        ended
            .filter_map(|(path, run)| Some(format!("{}: {}", path.display(), run.err()?)))
            .collect()
    });
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    count
}

#[test]
fn every_link_and_path_leads_somewhere_and_the_summary_lists_every_page() {
    let link = Regex::new(r"\]\(([^)#:]+)\)").unwrap();
    let source = Regex::new(r"\b(harness|workloads|checkers)/[\w./-]*").unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let pages = pages();
    for (path, page) in &pages {
        let links = link
            .captures_iter(page)
            .map(|found| path.with_file_name(&found[1]));
        let sources = source
            .find_iter(page)
            .map(|found| root.join(found.as_str()));
        for file in links.chain(sources) {
            assert!(file.exists(), "{}: {}", path.display(), file.display());
        }
    }
    let (_, summary) = pages
        .iter()
        .find(|(path, _)| path.ends_with("SUMMARY.md"))
        .unwrap();
    for name in pages
        .keys()
        .map(|path| path.file_name().unwrap().to_str().unwrap())
    {
        let listed = summary.contains(&format!("({name})"));
        assert!(
            listed || ["README.md", "SUMMARY.md"].contains(&name),
            "{name}"
        );
    }
}

#[test]
fn the_page_on_faults_has_a_row_for_every_kind() {
    let page = include_str!("../../guide/fault-injection.md");
    let kinds: String = (page.lines().filter(|line| line.starts_with("| `")))
        .filter_map(|row| row.split('|').nth(1))
        .collect();
    for kind in FaultKind::ALL {
        assert!(kinds.contains(&format!("`{kind}`")), "{kind}");
    }
}

/// The messages on a page that `swelkie list …` prints: those that ask, as lines, and the replies.
fn messages(pages: &[String]) -> (String, Vec<Value>) {
    let (mut requests, mut replies) = (String::new(), Vec::new());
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

/// What a node answers to requests, one after the other, with the services at hand.
fn answers(node: &str, requests: &str) -> Vec<Value> {
    let mut process = program()
        .args(["node", node])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = process.stdin.take().unwrap();
    let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
    let (mut services, mut rng) = (services::all(), Seed(1).rng());
    let mut answers = Vec::new();
    for request in requests.lines() {
        writeln!(stdin, "{request}").unwrap();
        let asked: Value = serde_json::from_str(request).unwrap();
        loop {
            let line = lines.next().expect("an answer").unwrap();
            let message: Value = serde_json::from_str(&line).unwrap();
            if message["dest"] == asked["src"] {
                answers.push(message);
                break;
            }
            let service = services
                .iter_mut()
                .find(|one| message["dest"] == one.name());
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
    answers
}

#[test]
fn nodes_answer_the_requests_of_every_workload_as_the_guide_says() {
    for workload in WORKLOADS.iter().map(|entry| entry.name) {
        let (requests, replies) =
            messages(&["workloads".to_owned(), format!("workloads {workload}")]);
        let node = match workload {
            "broadcast" => "flood",
            "lin-kv" => "lin-kv-proxy",
            "txn-list-append" | "txn-rw-register" => "txn",
            workload => workload,
        };
        // Ids are others each time.
        let plain = |mut message: Value| {
            message["body"]["id"].take();
            message
        };
        let answers: Vec<_> = answers(node, &requests).into_iter().map(plain).collect();
        let replies: Vec<_> = replies.into_iter().map(plain).collect();
        assert_eq!(answers, replies, "{workload}");
    }
}

#[test]
fn services_answer_as_the_guide_says() {
    // Asks one thing after the other, before it is ready itself.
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
    let journal = journal.expect("a run");
    let sent = journal
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let answers = sent.filter(|line| names.iter().any(|name| line["src"] == *name));
    let bare =
        |line: Value| json!({"src": line["src"], "dest": line["dest"], "body": line["body"]});
    let answers: Vec<Value> = answers.map(bare).collect();
    assert_eq!(
        answers,
        replies,
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}
