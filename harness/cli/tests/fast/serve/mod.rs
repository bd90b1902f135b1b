//! Tests of `swelkie serve`, including hostile requests and hostile node output.

mod client;
mod releases;

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::fs::symlink;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use swelkie::{ExitStatus, FaultKind, RunSpec};
use swelkie_protocol::Seed;
use swelkie_report::page::{Badge, Page, PageKind};
use swelkie_report::parts::Fact;

use crate::common::project::Project;
use crate::common::{OPENER, program, redact, set_signal_action, text, write_script};
use client::{Server, only_run, wait_for};

/// Simulates a run in `store` and returns its directory.
fn simulate(store: &Path, seed: u64, change: impl FnOnce(&mut RunSpec)) -> PathBuf {
    let mut options = RunSpec::builder("broadcast").builtin("flood").build();
    options.sim = Some(true);
    options.no_report = Some(true);
    options.seed = Some(Seed(seed));
    options.time_limit = Some(Duration::from_secs(20));
    options.nemesis_interval = Some(Duration::from_secs(2));
    options.store = Some(store.to_owned());
    change(&mut options);
    let report = swelkie::run(&options).expect("the run should succeed");
    report.run.directory.expect("the run should be stored")
}

/// Starts a live run of a built-in node in the background.
fn start_live_run(store: &Path, flags: &[&str]) -> Child {
    program()
        .args([
            "test",
            "-q",
            "-w",
            "broadcast",
            "--builtin",
            "flood-retry",
            "--seed",
            "1",
        ])
        .args(["--rate", "50", "--node-count", "3"])
        .args(flags)
        .args([
            "--nemesis",
            "pause",
            "--nemesis-interval",
            "500ms",
            "--store",
        ])
        .arg(store)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("swelkie should start")
}

/// Returns the URL path of a run.
fn url_path(directory: &Path) -> String {
    let name = directory.file_name().expect("a name").to_string_lossy();
    format!("/broadcast/{name}")
}

fn temp_dir() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

#[test]
fn lists_runs_newest_first_with_filters() {
    let directory = temp_dir();
    let first = simulate(directory.path(), 1, |_| ());
    let second = simulate(directory.path(), 2, |options| {
        options.nemesis = Some(vec![FaultKind::Partition]);
    });
    let broken = directory.path().join("echo/2020-01-01T00-00-00-9");
    fs::create_dir_all(&broken).unwrap();
    fs::write(broken.join("results.json"), "{\"version\":").unwrap();
    let server = Server::start(directory.path());
    let first = url_path(&first);
    let second = url_path(&second);

    let page = server.page("/");
    let position = |text: &str| {
        page.find(text)
            .unwrap_or_else(|| panic!("{text} in {page}"))
    };
    assert!(
        position(&second) < position(&first)
            && position(&first) < position("2020-01-01T00-00-00-9")
    );
    assert!(
        page.contains("</span> Invalid</span>")
            && server
                .page("/?verdict=unreadable")
                .contains("2020-01-01T00-00-00-9")
    );
    for (query, included, excluded) in [
        ("verdict=valid", &first, &second),
        ("verdict=invalid", &second, &first),
        ("skip=1", &first, &second),
    ] {
        let page = server.page(&format!("/?{query}"));
        assert!(
            page.contains(&**included) && !page.contains(&**excluded),
            "{query}"
        );
    }
}

#[test]
fn lists_and_serves_saved_pages() {
    let store = temp_dir();
    let server = Server::start(store.path());
    for (kind, name) in [
        (PageKind::Suite, "suite/nightly"),
        (PageKind::Hunt, "hunt/1-1"),
        (PageKind::Experiment, "lab/loss"),
    ] {
        let directory = store.path().join(name);
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("other.html"), "").unwrap();
        let page = Page {
            attachments: swelkie_report::page::Attachments::default(),
            kind,
            badge: Some(Badge::Failed),
            subject: HOSTILE.to_owned(),
            headline: HOSTILE.to_owned(),
            facts: vec![Fact::new("program", HOSTILE)],
            body: Default::default(),
        };
        page.save(&directory, "", ExitStatus::Failure, std::time::UNIX_EPOCH)
            .unwrap();

        let url = format!("/{name}/{}", kind.file_name());
        let index = server.page("/");
        assert!(index.contains(&format!("href=\"{url}\"")), "{index}");
        assert_harmless("/", &index);

        let response = server.get(&url);
        assert!(response.text().starts_with(&page.render()));
        assert_harmless(&url, &response.text());
        let policy = response.header("content-security-policy").unwrap();
        assert!(policy.starts_with("sandbox") && !policy.contains("script"));

        // The other files are listed, but a browser must not render them.
        let other = format!("/{name}/other.html");
        assert!(server.page(&format!("/{name}")).contains(&other));
        let download = server.get(&other);
        assert_eq!(
            download.header("content-type"),
            Some("text/plain; charset=utf-8")
        );
    }
}

#[test]
fn filter_finds_every_result_that_failed() {
    let project = Project::new();
    project.write(
        "ci.toml",
        "test = [{ name = 'a', workload = 'echo', builtin = 'echo', sim = true, expect = 'invalid' }]",
    );
    project.run("suite ci.toml");
    let compare = "compare --builtin flood --node-count 3 --time-limit 1 --keep none";
    project.run(&format!("{compare} --assert net.servers.msgs-per-op<0.1"));
    project.run(&format!("{compare} --builtin broken-never-gossip"));
    project.run(compare);

    let server = Server::start(&project.path("store"));
    let failed = server.page("/?verdict=invalid");
    for result in [
        "/suite/ci-1",
        "/suite/compare-1",
        "/suite/compare-2",
        "/echo/",
    ] {
        assert!(failed.contains(result), "{result}: {failed}");
    }
    assert!(!failed.contains("compare-3"), "{failed}");
    assert!(server.page("/?verdict=valid").contains("compare-3"));
}

#[test]
fn pagination_lists_each_run_once() {
    let directory = temp_dir();
    for number in 0..250 {
        let run = directory.path().join(format!("echo/run-{number:03}"));
        fs::create_dir_all(&run).unwrap();
        fs::write(run.join("results.json"), "").unwrap();
    }
    let server = Server::start(directory.path());
    let mut path = "/?verdict=unreadable".to_owned();
    let mut seen = Vec::new();
    loop {
        let page = server.page(&path);
        let links = page.split("href=\"/echo/").skip(1);
        let names = links.filter_map(|link| Some(link.split_once('"')?.0.to_owned()));
        // A row links to its run twice: by its name, and for its files.
        seen.extend(names.step_by(2));
        let Some(next) = page.split("rel=\"next\" href=\"").nth(1) else {
            break;
        };
        let (next, _) = next.split_once('"').expect("an address");
        path = next.replace("&amp;", "&");
        assert!(seen.len() <= 250, "the pages repeat");
    }
    let expected: Vec<String> = (0..250)
        .rev()
        .map(|number| format!("run-{number:03}"))
        .collect();
    assert_eq!(seen, expected);
}

#[test]
fn store_may_be_created_after_startup() {
    let directory = temp_dir();
    let store = directory.path().join("store");
    let server = Server::start(&store);
    let page = server.page("/");
    assert!(page.contains("store</code> does not exist"), "{page}");
    let run = simulate(&store, 1, |_| ());
    assert!(server.page("/").contains(&url_path(&run)));
}

#[test]
fn rejects_path_traversal() {
    let directory = temp_dir();
    fs::write(directory.path().join("secret"), "the secret").unwrap();
    let store = directory.path().join("store");
    let run = simulate(&store, 1, |_| ());
    let data = run.join("nodes/n0/data");
    fs::create_dir_all(&data).unwrap();
    symlink(directory.path().join("secret"), data.join("link")).unwrap();
    symlink(directory.path(), data.join("up")).unwrap();
    symlink(directory.path(), store.join("elsewhere")).unwrap();
    let server = Server::start(&store);
    let base = url_path(&run);
    let outside = format!("{}/secret", directory.path().display());
    let mut paths: Vec<String> = [
        "/../secret",
        "/secret",
        "/%2e%2e/secret",
        "/broadcast/../../secret",
        "/broadcast/latest",
        "/broadcast/latest/results.json",
        "/broadcast/latest/report.html",
        "/latest/results.json",
        "/elsewhere/store",
        "/elsewhere/secret",
    ]
    .map(str::to_owned)
    .into();
    paths.push(format!("/{outside}"));
    for suffix in [
        "../../../secret",
        "..%2f..%2f..%2fsecret",
        "%2e%2e/%2e%2e/%2e%2e/secret",
        "%252e%252e/%252e%252e/secret",
        "..\\..\\..\\secret",
        "..%5c..%5csecret",
        "results.json%00.txt",
        "results.json%0d%0aX: y",
        "nodes",
        "nodes/n0/data/link",
        "nodes/n0/data/up/secret",
        "/etc/passwd",
        "%2fetc%2fpasswd",
        "%zz",
        "%ff%fe",
    ] {
        paths.push(format!("{base}/{suffix}"));
    }
    paths.push(format!("{base}{outside}"));
    for path in &paths {
        // A space ends the request target, so the rest is an invalid HTTP version (400).
        let response = server.get(path);
        assert!(
            matches!(response.status, 400 | 404),
            "{path}: {}",
            response.status
        );
        let text = String::from_utf8_lossy(&response.body);
        assert!(
            !text.contains("the secret") && !text.contains("root:"),
            "{path}: {text}"
        );
    }
    let page = server.page(&base);
    assert!(page.contains("results.json") && !page.contains("data/link"));
    // A symlink that replaces one of the run's own files must not be followed either.
    fs::remove_file(run.join("messages.jsonl")).unwrap();
    symlink(directory.path().join("secret"), run.join("messages.jsonl")).unwrap();
    for path in [&base, &format!("{base}/report.html?from=1")] {
        assert_eq!(server.get(path).status, 404, "{path}");
    }
}

#[test]
fn rejects_foreign_hosts_and_write_methods() {
    let directory = temp_dir();
    let run = simulate(directory.path(), 1, |_| ());
    let server = Server::start(directory.path());
    let port = server.address.port();
    let secret = "/broadcast/";
    for (line, hosts, status) in [
        ("GET / HTTP/1.1", &["evil.example"][..], 421),
        ("GET / HTTP/1.1", &["evil.example:80"], 421),
        ("GET / HTTP/1.1", &["localhost.evil.example"], 421),
        ("GET / HTTP/1.1", &["192.0.2.1"], 421),
        ("GET / HTTP/1.1", &["localhost", "evil.example"], 421),
        ("GET / HTTP/1.1", &[""], 421),
        ("GET / HTTP/1.0", &[], 421),
        ("GET http://evil.example/ HTTP/1.1", &["localhost"], 421),
        ("GET / HTTP/1.1", &["localhost"], 200),
        ("GET / HTTP/1.1", &["LOCALHOST:1"], 200),
        ("GET / HTTP/1.1", &["[::1]:1"], 200),
        ("GET http://127.0.0.1/ HTTP/1.1", &["127.0.0.1"], 200),
        ("POST / HTTP/1.1", &["localhost"], 405),
        ("PUT / HTTP/1.1", &["localhost"], 405),
        ("DELETE / HTTP/1.1", &["localhost"], 405),
        ("OPTIONS / HTTP/1.1", &["localhost"], 405),
        ("BREW / HTTP/1.1", &["localhost"], 405),
    ] {
        let hosts: String = hosts
            .iter()
            .map(|host| format!("Host: {host}\r\n"))
            .collect();
        let response = server.send(&format!("{line}\r\n{hosts}Connection: close\r\n\r\n"));
        assert_eq!(response.status, status, "{line} {hosts:?}");
        assert_eq!(
            response.text().contains(secret),
            status == 200,
            "{line} {hosts:?}"
        );
        assert_eq!(response.header("allow").is_some(), status == 405);
    }
    let base = url_path(&run);
    for path in [
        "/",
        "/nothing",
        "/serve.css",
        &base,
        &format!("{base}/report.html"),
        &format!("{base}/results.json"),
        &format!("{base}/nothing"),
    ] {
        let origin = format!("Origin: http://localhost:{port}\r\n");
        let response = server.request("GET", path, &origin);
        for (name, value) in [
            ("x-content-type-options", "nosniff"),
            ("referrer-policy", "no-referrer"),
            ("cross-origin-resource-policy", "same-origin"),
        ] {
            assert_eq!(
                response.header(name),
                Some(value),
                "{path}: {}",
                response.head
            );
        }
        let policy = response.header("content-security-policy");
        assert!(
            policy.is_some_and(|policy| policy.contains("default-src 'none'")),
            "{path}"
        );
        assert!(
            !response.head.to_lowercase().contains("access-control"),
            "{path}"
        );
    }
}

#[test]
fn requires_access_token() {
    let directory = temp_dir();
    let run = simulate(directory.path(), 1, |_| ());
    let server = Server::start(directory.path());
    let base = url_path(&run);
    let get = |path: &str, headers: &str| {
        let host = server.address;
        server.send_unauthenticated(&format!(
            "GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n{headers}\r\n"
        ))
    };
    let wrong = "0".repeat(server.token.len());
    for path in [
        "/",
        "/nothing",
        "//",
        &format!("/?token={wrong}"),
        &base,
        &format!("{base}/results.json"),
    ] {
        let response = get(path, "");
        assert_eq!(response.status, 403, "{path}");
        let text = response.text();
        assert!(
            text.contains("swelkie serve") && !text.contains(&base),
            "{text}"
        );
    }
    let login = get(&format!("/?token={}", server.token), "");
    assert_eq!((login.status, login.header("location")), (302, Some("/")));
    let cookie = login.header("set-cookie").expect("a cookie");
    assert!(
        cookie.ends_with("; HttpOnly; SameSite=Lax; Path=/"),
        "{cookie}"
    );
    let (cookie, _) = cookie.split_once(';').expect("attributes");
    let page = get("/", &format!("Cookie: other=1; {cookie}\r\n"));
    assert_eq!(page.status, 200);
    assert!(page.text().contains(&base) && !page.text().contains(&server.token));
}

#[test]
fn login_leads_to_the_wanted_page_of_this_server() {
    let directory = temp_dir();
    let server = Server::start(directory.path());
    let host = server.address;
    let token = &server.token;
    let view = format!("http://{host}/a/b/report.html#tab=run");

    for (target, wanted, location) in [
        (format!("/a/b?from=1&token={token}"), "", "/a/b?from=1"),
        (format!("/a/b?token={token}"), &view, "/a/b"),
        (format!("/?token={token}"), &view, &view),
        (format!("//a/b?token={token}"), "", "/"),
        (format!("/?token={token}"), "http://other.example/a/b", "/"),
    ] {
        let login = server.send_unauthenticated(&format!(
            "GET {target} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\
             Cookie: swelkie-wanted={}\r\n\r\n",
            form_encoded(wanted)
        ));
        assert_eq!(
            login.header("location"),
            Some(location),
            "{target} {wanted}"
        );
    }
}

/// A string with which a node could try to inject markup or control characters.
const HOSTILE: &str = "</script><script>alert(1)</script><img src=x onerror=alert(2)>\" onmouseover=\"alert(3)'><svg/onload=alert(4)>\u{202e}\u{1b}[31m\u{7}";

/// Asserts that `page` contains no unescaped part of [`HOSTILE`].
fn assert_harmless(path: &str, page: &str) {
    let markup = ["<script>", "<img", "<svg/", "\" onmouseover=\""];
    let control_chars = ["\u{202e}", "\u{1b}", "\u{7}"];
    for text in markup.into_iter().chain(control_chars) {
        let position = page.find(text);
        assert!(
            position.is_none(),
            "{path}: {:?}",
            page[position.unwrap_or(0)..].get(..200)
        );
    }
}

#[test]
fn escapes_node_output() {
    let directory = temp_dir();
    let run = simulate(directory.path(), 3, |options| {
        options.nemesis = Some(vec![FaultKind::Partition]);
    });
    let hostile = serde_json::to_string(HOSTILE).expect("a JSON string");
    let results = fs::read(run.join("results.json")).unwrap();
    let mut results: serde_json::Value = serde_json::from_slice(&results).expect("JSON");
    assert!(
        results["anomalies"][0].is_object(),
        "the run should be invalid"
    );
    for field in ["kind", "text", "value", "node"] {
        results["anomalies"][0][field] = HOSTILE.into();
    }
    results["headline"] = HOSTILE.into();
    results["spec"]["nodes"][0] = HOSTILE.into();
    results["spec"]["builtin"] = HOSTILE.into();
    results["run"]["command"] = HOSTILE.into();
    results["warnings"] = serde_json::json!([{"kind": "storage", "text": HOSTILE}]);
    results["faults"][0]["name"] = HOSTILE.into();
    results["faults"][0]["summary"] = HOSTILE.into();
    results["metrics"][HOSTILE] = 1.into();
    results["violations"] = serde_json::json!([{"kind": HOSTILE, "node": HOSTILE, "count": 1,
        "first_ns": 1, "description": HOSTILE, "stderr_tail": HOSTILE}]);
    fs::write(run.join("results.json"), results.to_string()).unwrap();
    let lines = format!(
        "{{\"time\":1,\"event\":\"send\",\"id\":1,\"src\":{hostile},\"dest\":{hostile},\"body\":{{\"type\":{hostile},\"x\":{hostile}}}}}\n\
         {{\"time\":2,\"event\":\"drop\",\"id\":1,\"reason\":{hostile},\"fault\":{hostile}}}\n"
    );
    fs::write(run.join("messages.jsonl"), lines).unwrap();
    let mut log = HOSTILE.as_bytes().to_vec();
    log.extend(b"\xff\xfe\x00 end");
    fs::write(run.join("nodes/n0.stderr.log"), &log).unwrap();
    fs::create_dir_all(run.join("nodes/n0/data")).unwrap();
    let file_name = "<script>alert(5)<&\"'>?#.svg";
    fs::write(
        run.join("nodes/n0/data").join(file_name.replace('/', "")),
        HOSTILE,
    )
    .unwrap();
    let server = Server::start(directory.path());
    let base = url_path(&run);
    let query = form_encoded(HOSTILE);
    for path in [
        "/".to_owned(),
        format!("/?verdict={query}&skip={query}"),
        base.clone(),
        format!("{base}/report.html?from={query}"),
        format!("{base}/{query}"),
        format!("/{query}/{query}"),
    ] {
        let response = server.get(&path);
        let page = response.text();
        assert_harmless(&path, &page);
        let kind = response.header("content-type");
        assert_eq!(kind, Some("text/html; charset=utf-8"), "{path}");
    }
    // The page of an unfinished run shows more of the run's data.
    results["milestones"]["end_ns"] = 0.into();
    results["exit_status"] = 2.into();
    fs::write(run.join("results.json"), results.to_string()).unwrap();
    let page = server.page(&base);
    assert_harmless(&base, &page);
    assert!(page.contains("&lt;/script&gt;"), "{page}");
    // The link to the file with the hostile name works, and the file is sandboxed.
    let link = page
        .split("href=\"")
        .find(|part| part.contains("alert%285%29"));
    let link = link.and_then(|part| part.split('"').next()).unwrap();
    let svg = server.get(link);
    assert_eq!(
        (svg.status, svg.header("content-type")),
        (200, Some("image/svg+xml"))
    );
    let policy = svg.header("content-security-policy").expect("a policy");
    assert!(
        policy.starts_with("sandbox;") && !policy.contains("script"),
        "{policy}"
    );
    // Logs are served unchanged, as plain text.
    let raw = server.get(&format!("{base}/nodes/n0.stderr.log"));
    assert_eq!(
        raw.header("content-type"),
        Some("text/plain; charset=utf-8")
    );
    assert_eq!(raw.body, log);
}

fn form_encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02x}")).collect()
}

#[test]
fn serves_files_with_content_length() {
    let directory = temp_dir();
    let run = simulate(directory.path(), 1, |_| ());
    let server = Server::start(directory.path());
    let bytes = b"larger than the read buffer\n".repeat(30_000);
    fs::write(run.join("nodes/n0.stderr.log"), &bytes).unwrap();
    let path = format!("{}/nodes/n0.stderr.log", url_path(&run));
    let length = bytes.len().to_string();
    let full = server.get(&path);
    assert_eq!(full.header("content-length"), Some(&*length));
    assert!(full.status == 200 && full.body == bytes);
    let head = server.request("HEAD", &path, "");
    assert_eq!(
        (head.status, head.header("content-length"), head.body.len()),
        (200, Some(&*length), 0)
    );
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn streams_large_files_and_survives_disconnect() {
    let directory = temp_dir();
    let run = simulate(directory.path(), 1, |_| ());
    let large = fs::File::create(run.join("trace.json")).unwrap();
    large.set_len(4 << 30).expect("a sparse file");
    let server = Server::start(directory.path());
    server.page("/");
    let before = peak_memory_kb(&server);
    let mut stream = server.connect();
    let request = format!(
        "GET {}/trace.json HTTP/1.1\r\nHost: localhost\r\n{}\r\n",
        url_path(&run),
        server.cookie()
    );
    std::io::Write::write_all(&mut stream, request.as_bytes()).unwrap();
    let mut prefix = vec![0; 64 << 20];
    stream.read_exact(&mut prefix).unwrap();
    drop(stream);
    server.page("/");
    let growth = peak_memory_kb(&server).saturating_sub(before);
    assert!(growth < 30_000, "one download used {growth} kB");
}

/// Returns the server's peak resident set size, in kB.
fn peak_memory_kb(server: &Server) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", server.child.id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.and_then(|line| line.trim().split(' ').next()?.parse().ok());
    kilobytes.expect("a VmHWM line")
}

#[test]
fn shows_progress_until_run_finishes() {
    let directory = temp_dir();
    let server = Server::start(directory.path());

    // The run cannot finish until the test lets its checker exit.
    let gate = Project::new();
    gate.write_script("check", r#"until [ -e "$0.done" ]; do sleep 0.05; done"#);
    let checker = gate.path("check");
    let flags = [
        "--time-limit=2",
        "--recovery=60",
        "--agreement=0",
        "--checker",
        checker.to_str().unwrap(),
    ];
    let mut child = start_live_run(directory.path(), &flags);
    let run = wait_for("a run", || only_run(directory.path(), "broadcast"));
    let base = url_path(&run);
    let page = wait_for("a fault", || {
        let page = server.page(&base);
        page.contains("nemesis-pause-1").then_some(page)
    });
    for part in ["in progress", "id=\"live\"", "\noperations ", "\nmessages "] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(server.page("/?verdict=in-progress").contains(&base));

    gate.write("check.done", "");
    child.wait().expect("swelkie should exit");
    let page = server.page(&base);
    assert!(
        page.contains("acknowledged values reached all 3 nodes") && !page.contains("id=\"live\""),
        "{page}"
    );
}

#[test]
fn shows_partial_results_of_killed_run() {
    let directory = temp_dir();
    let mut child = start_live_run(directory.path(), &["--time-limit", "600"]);
    let run = wait_for("messages", || {
        let run = only_run(directory.path(), "broadcast")?;
        let length = fs::metadata(run.join("messages.jsonl")).ok()?.len();
        (length > 20_000).then_some(run)
    });
    child.kill().unwrap();
    child.wait().expect("swelkie should exit");
    let server = Server::start(directory.path());
    let base = url_path(&run);
    // The supervisor may briefly keep holding the lock.
    wait_for("the run's end", || {
        let page = server.page(&base);
        (page.contains("Swelkie was killed") && page.contains("\nmessages ")).then_some(())
    });
    assert!(server.page("/?verdict=killed").contains(&base));
    let report = server.page(&format!("{base}/report.html"));
    assert!(report.contains("Swelkie was killed"));
}

#[test]
fn renders_time_window_without_modifying_store() {
    let directory = temp_dir();
    let run = simulate(directory.path(), 1, |_| ());
    let before = tree(directory.path());
    let server = Server::start(directory.path());
    let base = url_path(&run);
    let full = server.page(&format!("{base}/report.html"));
    let part = server.page(&format!("{base}/report.html?from=2s&to=2.5s"));
    assert!(part.len() < full.len(), "{} {}", part.len(), full.len());
    let reversed = server.get(&format!("{base}/report.html?from=3&to=2"));
    assert_eq!(reversed.status, 400);
    for path in ["", "/nodes/n0.stderr.log", "/results.json"] {
        server.get(&format!("{base}{path}"));
    }
    drop(server);
    assert_eq!(tree(directory.path()), before);
}

/// Returns the path, size and modification time of every file under `root`.
fn tree(root: &Path) -> Vec<(PathBuf, u64, std::time::SystemTime)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root).unwrap().filter_map(Result::ok) {
        let data = entry.metadata().unwrap();
        found.push((entry.path(), data.len(), data.modified().unwrap()));
        if data.is_dir() {
            found.extend(tree(&entry.path()));
        }
    }
    found.sort();
    found
}

#[test]
fn signal_stops_server_despite_open_connection() {
    let directory = temp_dir();
    simulate(directory.path(), 1, |_| ());
    for signal in [Signal::INT, Signal::TERM] {
        // Shells start background jobs with SIGINT ignored.
        let mut job = program();
        set_signal_action(&mut job, libc::SIGINT, libc::SIG_IGN);
        let mut server = Server::start_with(job, directory.path());
        let _connected = server.connect();
        server.page("/");
        kill_process(Pid::from_child(&server.child), signal).unwrap();
        let status = server.child.wait().expect("swelkie should exit");
        assert_eq!(status.signal(), Some(signal.as_raw()));
    }
}

#[test]
fn reports_startup_errors_and_warnings() {
    let directory = temp_dir();
    let server = Server::start(directory.path());
    let listen = |address: &str| {
        let mut command = program();
        command.args(["serve", "--listen", address, "--store"]);
        command.arg(directory.path());
        command
    };
    let taken = listen(&server.address.to_string())
        .output()
        .expect("swelkie should exit");
    assert_eq!(taken.status.code(), Some(254), "{taken:?}");
    let port = server.address.port().to_string();
    let in_use = format!("(os error {})", libc::EADDRINUSE);
    let mut messages = vec![
        text(&taken.stderr)
            .replace(&port, "[port]")
            .replace(&in_use, "[EADDRINUSE]"),
    ];
    let invalid = listen("nowhere").output().expect("swelkie should start");
    assert_eq!(invalid.status.code(), Some(254));
    messages.push(text(&invalid.stderr));
    // This browser does nothing.
    write_script(&directory.path().join(OPENER), "exit 0");
    let mut open = listen("0.0.0.0:0")
        .arg("--open")
        .env("PATH", directory.path())
        .env("TMPDIR", directory.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("swelkie should start");
    let mut warnings = String::new();
    let mut stderr = BufReader::new(open.stderr.take().unwrap());
    while !warnings.contains("open the URL above") {
        assert_ne!(stderr.read_line(&mut warnings).unwrap(), 0, "{warnings}");
    }
    let address = regex_lite::Regex::new(r"0\.0\.0\.0:\d+").unwrap();
    messages.push(
        address
            .replace_all(&warnings, "0.0.0.0:[port]")
            .into_owned(),
    );
    open.kill().unwrap();
    open.wait().expect("swelkie should exit");
    let file = directory.path().join("file");
    fs::write(&file, "").unwrap();
    let no_store = program()
        .args(["serve", "--store"])
        .arg(&file)
        .output()
        .expect("swelkie should exit");
    assert_eq!(no_store.status.code(), Some(254), "{no_store:?}");
    messages.push(text(&no_store.stderr));
    insta::assert_snapshot!(redact(&messages.join("\n")));
}
