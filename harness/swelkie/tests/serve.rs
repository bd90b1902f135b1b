//! `swelkie serve`, asked by a client that may send anything, about runs whose nodes may
//! have written anything.

mod client;
use std::fs;
use std::io::Read as _;
use std::os::unix::fs::symlink;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use swelkie::options::{Options, Target};
use swelkie_protocol::Seed;

use crate::common::{bounded, program};
use client::{Server, only_run, wait_for};

/// A simulated run in a store; returns its directory.
fn simulate(store: &Path, seed: u64, change: impl FnOnce(&mut Options)) -> PathBuf {
    let mut options = Options::new("broadcast", Target::Builtin("flood".to_owned()));
    options.sim = true;
    options.report = false;
    options.seed = Seed(seed);
    options.time_limit = Duration::from_secs(20);
    options.nemesis_interval = Duration::from_secs(2);
    options.store = store.to_owned();
    change(&mut options);
    let report = options.run().expect("it runs");
    report.run.directory.expect("kept")
}

/// Real processes of a built-in node, started and left alone.
fn begin(store: &Path, seconds: &str) -> Child {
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
        .args(["--rate", "50", "--node-count", "3", "--time-limit", seconds])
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
        .expect("it starts")
}

/// The path of a run's page.
fn path_of(directory: &Path) -> String {
    let name = directory.file_name().expect("a name").to_string_lossy();
    format!("/broadcast/{name}")
}

fn temporary() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

#[test]
fn runs_are_listed_newest_first_and_by_verdict() {
    let keep = temporary();
    let first = simulate(keep.path(), 1, |_| ());
    let second = simulate(keep.path(), 2, |options| {
        options.nemesis = vec!["partition".to_owned()];
    });
    let broken = keep.path().join("echo/2020-01-01T00-00-00-9");
    fs::create_dir_all(&broken).expect("made");
    fs::write(broken.join("results.json"), "{\"version\":").expect("written");
    let server = Server::start(keep.path());
    let (first, second) = (path_of(&first), path_of(&second));

    let page = server.page("/");
    let at = |text: &str| {
        page.find(text)
            .unwrap_or_else(|| panic!("{text} in {page}"))
    };
    assert!(at(&second) < at(&first) && at(&first) < at("2020-01-01T00-00-00-9"));
    assert!(page.contains("INVALID") && page.contains("no report of a run"));
    for (query, has, has_not) in [
        ("verdict=valid", &first, &second),
        ("verdict=invalid", &second, &first),
        ("skip=1", &first, &second),
    ] {
        let page = server.page(&format!("/?{query}"));
        assert!(
            page.contains(&**has) && !page.contains(&**has_not),
            "{query}"
        );
    }
}

#[test]
fn a_long_list_has_pages_and_each_run_is_on_one_of_them() {
    let keep = temporary();
    for number in 0..250 {
        let run = keep.path().join(format!("echo/run-{number:03}"));
        fs::create_dir_all(&run).expect("made");
        fs::write(run.join("results.json"), "").expect("written");
    }
    let server = Server::start(keep.path());
    let (mut path, mut seen) = ("/?verdict=unreadable".to_owned(), Vec::new());
    loop {
        let page = server.page(&path);
        let links = page.split("href=\"/echo/").skip(1);
        seen.extend(links.filter_map(|link| Some(link.split_once('"')?.0.to_owned())));
        let Some(next) = page.split("rel=\"next\" href=\"").nth(1) else {
            break;
        };
        let (next, _) = next.split_once('"').expect("an address");
        path = next.replace("&amp;", "&");
    }
    let expected: Vec<String> = (0..250)
        .rev()
        .map(|number| format!("run-{number:03}"))
        .collect();
    assert_eq!(seen, expected);
}

#[test]
fn a_store_that_does_not_exist_is_waited_for_and_its_first_run_appears() {
    let keep = temporary();
    let store = keep.path().join("store");
    let server = Server::start(&store);
    assert!(server.page("/").contains("There are none yet"));
    let run = simulate(&store, 1, |_| ());
    assert!(server.page("/").contains(&path_of(&run)));
}

#[test]
fn no_path_leads_out_of_the_store() {
    let keep = temporary();
    fs::write(keep.path().join("secret"), "the secret").expect("written");
    let store = keep.path().join("store");
    let run = simulate(&store, 1, |_| ());
    let data = run.join("nodes/n0/data");
    fs::create_dir_all(&data).expect("made");
    symlink(keep.path().join("secret"), data.join("link")).expect("linked");
    symlink(keep.path(), data.join("up")).expect("linked");
    symlink(keep.path(), store.join("elsewhere")).expect("linked");
    let server = Server::start(&store);
    let base = path_of(&run);
    let outside = format!("{}/secret", keep.path().display());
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
    for below in [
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
        paths.push(format!("{base}/{below}"));
    }
    paths.push(format!("{base}{outside}"));
    for path in &paths {
        // A space would end the target: the rest is then no version of HTTP.
        let answer = server.get(path);
        assert!(
            matches!(answer.status, 400 | 404),
            "{path}: {}",
            answer.status
        );
        let text = String::from_utf8_lossy(&answer.body);
        assert!(
            !text.contains("the secret") && !text.contains("root:"),
            "{path}: {text}"
        );
    }
    let page = server.page(&base);
    assert!(page.contains("results.json") && !page.contains("data/link"));
    // Nor does a link where a run's own file was.
    fs::remove_file(run.join("messages.jsonl")).expect("removed");
    symlink(keep.path().join("secret"), run.join("messages.jsonl")).expect("linked");
    for path in [&base, &format!("{base}/report.html?from=1")] {
        assert_eq!(server.get(path).status, 404, "{path}");
    }
}

#[test]
fn other_names_of_this_machine_are_turned_away_and_nothing_but_reading_is_done() {
    let keep = temporary();
    let run = simulate(keep.path(), 1, |_| ());
    let server = Server::start(keep.path());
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
        let answer = server.raw(&format!("{line}\r\n{hosts}Connection: close\r\n\r\n"));
        assert_eq!(answer.status, status, "{line} {hosts:?}");
        assert_eq!(
            answer.text().contains(secret),
            status == 200,
            "{line} {hosts:?}"
        );
        assert_eq!(answer.header("allow").is_some(), status == 405);
    }
    let base = path_of(&run);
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
        let answer = server.request("GET", path, &origin);
        for (name, value) in [
            ("x-content-type-options", "nosniff"),
            ("referrer-policy", "no-referrer"),
            ("cross-origin-resource-policy", "same-origin"),
        ] {
            assert_eq!(answer.header(name), Some(value), "{path}: {}", answer.head);
        }
        let policy = answer.header("content-security-policy");
        assert!(
            policy.is_some_and(|policy| policy.contains("default-src 'none'")),
            "{path}"
        );
        assert!(
            !answer.head.to_lowercase().contains("access-control"),
            "{path}"
        );
    }
}

#[test]
fn only_who_has_the_address_that_was_printed_is_answered() {
    let keep = temporary();
    let run = simulate(keep.path(), 1, |_| ());
    let server = Server::start(keep.path());
    let base = path_of(&run);
    let ask = |path: &str, headers: &str| {
        let host = server.address;
        server.stranger(&format!(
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
        let answer = ask(path, "");
        assert_eq!(answer.status, 403, "{path}");
        let text = answer.text();
        assert!(
            text.contains("swelkie serve") && !text.contains(&base),
            "{text}"
        );
    }
    let entered = ask(&format!("/?token={}", server.token), "");
    assert_eq!(
        (entered.status, entered.header("location")),
        (302, Some("/"))
    );
    let cookie = entered.header("set-cookie").expect("a cookie");
    assert!(
        cookie.ends_with("; HttpOnly; SameSite=Strict; Path=/"),
        "{cookie}"
    );
    let (cookie, _) = cookie.split_once(';').expect("attributes");
    let page = ask("/", &format!("Cookie: other=1; {cookie}\r\n"));
    assert_eq!(page.status, 200);
    assert!(page.text().contains(&base) && !page.text().contains(&server.token));
    // From a link on another page a browser does not send the cookie after a redirection.
    let linked = ask(
        &format!("/?token={}", server.token),
        "Sec-Fetch-Site: cross-site\r\n",
    );
    assert_eq!(
        (linked.status, linked.header("refresh")),
        (200, Some("0; url=/"))
    );
}

/// What a node could write to make a page do something.
const HOSTILE: &str = "</script><script>alert(1)</script><img src=x onerror=alert(2)>\" onmouseover=\"alert(3)'><svg/onload=alert(4)>\u{202e}\u{1b}[31m\u{7}";

/// Nothing of it is on a page but as text.
fn assert_harmless(path: &str, page: &str) {
    let acts = ["<script>", "<img", "<svg/", "\" onmouseover=\""];
    let marks = ["\u{202e}", "\u{1b}", "\u{7}"];
    for text in acts.into_iter().chain(marks) {
        let at = page.find(text);
        assert!(
            at.is_none(),
            "{path}: {:?}",
            page[at.unwrap_or(0)..].get(..200)
        );
    }
}

#[test]
fn nothing_that_a_node_wrote_acts_on_a_page() {
    let keep = temporary();
    let run = simulate(keep.path(), 3, |options| {
        options.nemesis = vec!["partition".to_owned()];
    });
    let hostile = serde_json::to_string(HOSTILE).expect("text");
    let results = fs::read(run.join("results.json")).expect("read");
    let mut results: serde_json::Value = serde_json::from_slice(&results).expect("JSON");
    assert!(results["anomalies"][0].is_object(), "the run is invalid");
    for field in ["kind", "text", "value", "node"] {
        results["anomalies"][0][field] = HOSTILE.into();
    }
    results["headline"] = HOSTILE.into();
    results["plan"]["nodes"][0] = HOSTILE.into();
    results["plan"]["target"] = HOSTILE.into();
    results["run"]["command"] = HOSTILE.into();
    results["warnings"] = serde_json::json!([HOSTILE]);
    results["faults"][0]["name"] = HOSTILE.into();
    results["faults"][0]["summary"] = HOSTILE.into();
    results["metrics"][HOSTILE] = 1.into();
    results["violations"] = serde_json::json!([{"kind": HOSTILE, "node": HOSTILE, "count": 1,
        "first_ns": 1, "description": HOSTILE, "stderr_tail": HOSTILE}]);
    fs::write(run.join("results.json"), results.to_string()).expect("written");
    let lines = format!(
        "{{\"time\":1,\"event\":\"send\",\"id\":1,\"src\":{hostile},\"dest\":{hostile},\"body\":{{\"type\":{hostile},\"x\":{hostile}}}}}\n\
         {{\"time\":2,\"event\":\"drop\",\"id\":1,\"reason\":{hostile},\"fault\":{hostile}}}\n"
    );
    fs::write(run.join("messages.jsonl"), lines).expect("written");
    let mut log = HOSTILE.as_bytes().to_vec();
    log.extend(b"\xff\xfe\x00 end");
    fs::write(run.join("nodes/n0.stderr.log"), &log).expect("written");
    fs::create_dir_all(run.join("nodes/n0/data")).expect("made");
    let odd = "<script>alert(5)<&\"'>?#.svg";
    fs::write(
        run.join("nodes/n0/data").join(odd.replace('/', "")),
        HOSTILE,
    )
    .expect("written");
    let server = Server::start(keep.path());
    let base = path_of(&run);
    let query = form_encoded(HOSTILE);
    for path in [
        "/".to_owned(),
        format!("/?verdict={query}&skip={query}"),
        base.clone(),
        format!("{base}/report.html?from={query}"),
        format!("{base}/{query}"),
        format!("/{query}/{query}"),
    ] {
        let answer = server.get(&path);
        let page = answer.text();
        assert_harmless(&path, &page);
        let kind = answer.header("content-type");
        assert_eq!(kind, Some("text/html; charset=utf-8"), "{path}");
    }
    // Of a run that never ended its page tells more.
    results["milestones"]["end_ns"] = 0.into();
    results["exit_status"] = 2.into();
    fs::write(run.join("results.json"), results.to_string()).expect("written");
    let page = server.page(&base);
    assert_harmless(&base, &page);
    assert!(page.contains("&lt;/script&gt;"), "{page}");
    // The link of the oddly named file leads to it, in an origin of its own.
    let link = page
        .split("href=\"")
        .find(|part| part.contains("alert%285%29"));
    let link = link
        .and_then(|part| part.split('"').next())
        .expect("a link");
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
    // Files are text as they are.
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
fn files_come_whole_and_their_size_can_be_asked_for() {
    let keep = temporary();
    let run = simulate(keep.path(), 1, |_| ());
    let server = Server::start(keep.path());
    let bytes = b"more than is read at a time\n".repeat(30_000);
    fs::write(run.join("nodes/n0.stderr.log"), &bytes).expect("written");
    let path = format!("{}/nodes/n0.stderr.log", path_of(&run));
    let length = bytes.len().to_string();
    let whole = server.get(&path);
    assert_eq!(whole.header("content-length"), Some(&*length));
    assert!(whole.status == 200 && whole.body == bytes);
    let head = server.request("HEAD", &path, "");
    assert_eq!(
        (head.status, head.header("content-length"), head.body.len()),
        (200, Some(&*length), 0)
    );
}

#[test]
fn a_file_of_any_size_takes_little_memory_and_its_reader_may_leave() {
    let keep = temporary();
    let run = simulate(keep.path(), 1, |_| ());
    let large = fs::File::create(run.join("trace.json")).expect("made");
    large.set_len(4 << 30).expect("a file with a hole");
    let server = Server::start(keep.path());
    server.page("/");
    let before = peak(&server);
    let mut stream = server.connect();
    let request = format!(
        "GET {}/trace.json HTTP/1.1\r\nHost: localhost\r\n{}\r\n",
        path_of(&run),
        server.cookie()
    );
    std::io::Write::write_all(&mut stream, request.as_bytes()).expect("sent");
    let mut some = vec![0; 64 << 20];
    stream.read_exact(&mut some).expect("read");
    drop(stream);
    server.page("/");
    let more = peak(&server).saturating_sub(before);
    assert!(more < 30_000, "{more} kB more for one reader");
}

/// The most memory that a server had, in kB.
fn peak(server: &Server) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", server.child.id())).expect("read");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.and_then(|line| line.trim().split(' ').next()?.parse().ok());
    kilobytes.expect("a figure")
}

#[test]
fn a_run_in_progress_shows_how_far_it_is_and_then_that_it_is_over() {
    let keep = temporary();
    let server = Server::start(keep.path());
    let mut child = begin(keep.path(), "5");
    let run = wait_for("a run", || only_run(keep.path(), "broadcast"));
    let base = path_of(&run);
    let page = wait_for("a fault", || {
        let page = server.page(&base);
        page.contains("nemesis-pause-1").then_some(page)
    });
    for part in ["in progress", "id=\"live\"", "\noperations ", "\nmessages "] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(server.page("/?verdict=in-progress").contains(&base));
    child.wait().expect("it ends");
    let page = server.page(&base);
    assert!(
        page.contains("every promise of broadcast was kept") && !page.contains("id=\"live\""),
        "{page}"
    );
}

#[test]
fn a_run_whose_harness_was_killed_is_said_to_be_that_and_shows_what_it_has() {
    let keep = temporary();
    let mut child = begin(keep.path(), "60");
    let run = wait_for("messages", || {
        let run = only_run(keep.path(), "broadcast")?;
        let length = fs::metadata(run.join("messages.jsonl")).ok()?.len();
        (length > 20_000).then_some(run)
    });
    child.kill().expect("killed");
    child.wait().expect("it ends");
    let server = Server::start(keep.path());
    let base = path_of(&run);
    // The supervisor may hold the lock for a moment longer.
    wait_for("the run's end", || {
        let page = server.page(&base);
        (page.contains("Swelkie was killed") && page.contains("\nmessages ")).then_some(())
    });
    assert!(server.page("/?verdict=killed").contains(&base));
    let report = server.page(&format!("{base}/report.html"));
    assert!(report.contains("Swelkie was killed"));
}

#[test]
fn the_report_of_a_part_is_drawn_and_the_store_is_left_as_it_was() {
    let keep = temporary();
    let run = simulate(keep.path(), 1, |_| ());
    let before = tree(keep.path());
    let server = Server::start(keep.path());
    let base = path_of(&run);
    let whole = server.page(&format!("{base}/report.html"));
    let part = server.page(&format!("{base}/report.html?from=2s&to=2.5s"));
    assert!(part.len() < whole.len(), "{} {}", part.len(), whole.len());
    let odd = server.get(&format!("{base}/report.html?from=3&to=2"));
    assert_eq!(odd.status, 400);
    for path in ["", "/nodes/n0.stderr.log", "/results.json"] {
        server.get(&format!("{base}{path}"));
    }
    drop(server);
    assert_eq!(tree(keep.path()), before);
}

/// Every file below a directory, its size and when it was changed.
fn tree(root: &Path) -> Vec<(PathBuf, u64, std::time::SystemTime)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root).expect("listed").filter_map(Result::ok) {
        let data = entry.metadata().expect("there");
        found.push((entry.path(), data.len(), data.modified().expect("known")));
        if data.is_dir() {
            found.extend(tree(&entry.path()));
        }
    }
    found.sort();
    found
}

#[test]
fn a_signal_ends_it_at_once_though_somebody_is_connected() {
    let keep = temporary();
    simulate(keep.path(), 1, |_| ());
    for signal in [Signal::INT, Signal::TERM] {
        // A script's background job has SIGINT ignored.
        let mut job = bounded(Command::new("env"));
        job.arg("--ignore-signal=INT").arg(program().get_program());
        let mut server = Server::start_as(job, keep.path());
        let _connected = server.connect();
        server.page("/");
        kill_process(Pid::from_child(&server.child), signal).expect("sent");
        let status = server.child.wait().expect("it ends");
        assert_eq!(status.signal(), Some(signal.as_raw()));
    }
}

#[test]
fn mistakes_and_dangers_of_listening_are_said_in_plain_words() {
    let keep = temporary();
    let server = Server::start(keep.path());
    let listen = |address: &str| {
        let mut command = program();
        command.args(["serve", "--listen", address, "--store"]);
        command.arg(keep.path());
        command
    };
    let taken = listen(&server.address.to_string())
        .output()
        .expect("it ends");
    let text = String::from_utf8_lossy(&taken.stderr).into_owned();
    assert_eq!(taken.status.code(), Some(254), "{text}");
    assert!(text.contains("another program listens there"), "{text}");
    let odd = listen("nowhere").output().expect("it ends");
    assert_eq!(odd.status.code(), Some(254));
    // A browser that shows nothing.
    symlink("/bin/true", keep.path().join("xdg-open")).expect("linked");
    let mut open = listen("0.0.0.0:0")
        .arg("--open")
        .env("PATH", keep.path())
        .env("TMPDIR", keep.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut text = String::new();
    let mut line = [0; 1];
    let mut stderr = open.stderr.take().expect("piped");
    for told in ["has the token", "open the address above yourself"] {
        while !text.contains(told) {
            assert_eq!(stderr.read(&mut line).expect("read"), 1, "{text}");
            text.push(line[0] as char);
        }
    }
    assert!(!text.contains("cannot open"), "{text}");
    open.kill().expect("killed");
    open.wait().expect("it ends");
    let file = keep.path().join("file");
    fs::write(&file, "").expect("written");
    let no_store = program()
        .args(["serve", "--store"])
        .arg(&file)
        .output()
        .expect("it ends");
    let text = String::from_utf8_lossy(&no_store.stderr).into_owned();
    assert!(
        no_store.status.code() == Some(254) && text.contains("no directory"),
        "{text}"
    );
}
