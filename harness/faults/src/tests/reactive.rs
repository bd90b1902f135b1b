//! Faults that react to the run: their errors, their late binding and their serialization.

use super::*;
use swelkie_network::{Endpoint, EndpointSet};

const SCHEDULE: &str = r#"
[groups]
"the leader" = { last-sent = { type = "append_entries" } }
unused = { last-sent = {} }
left = ["n0", "n1"]

[[fault]]
name = "first-ack"
kind = "loss"
match = { type = "ack", entry = { term = 2, keys = [1.5, true] } }
skip = 2
count = 1
grudge = { n0 = "left" }

[[fault]]
name = "crash"
kind = "kill"
after = "first-ack"
at = "1s"
on = { sent = { type = "ok" }, from = "the leader", to = "clients", skip = 1, times = 2 }
until = { log = 'term \d+ "x"', from = ["left", "sender"] }
targets = ["sender", "n4"]

[[fault]]
name = "deaf"
kind = "one-way"
to = "one"
at = "2s"

[[fault]]
kind = "partition"
after = "crash"
on = { delivered = {} }
sides = [["crash", "receiver"], ["deaf"], ["nodes"]]
optional = true

[[fault]]
kind = "slow"
delay = "5ms"
at = "30s"
for = "1s"
every = "20s"
between = ["busiest", "services"]
"#;

fn serialize(plan: &Plan, cluster: &Participants) -> String {
    to_toml(&plan.schedule, &plan.network, cluster, "", |_| None)
}

#[test]
fn reactive_keys_round_trip() {
    let plan = plan(SCHEDULE);
    let text = serialize(&plan, &cluster(5));
    assert_eq!(
        plan_with(&text, &cluster(5), 99).schedule,
        with_names(&plan.schedule)
    );
    insta::assert_snapshot!(text);
}

#[test]
fn restriction_removes_dependent_faults() {
    let mut small = cluster(5);
    small.time_limit = Duration::from_secs(2);
    let restricted = plan(SCHEDULE).restrict(&cluster(5), &small);
    let names = restricted.schedule.faults.iter().map(|fault| &*fault.name);
    assert_eq!(names.collect::<Vec<_>>(), ["first-ack", "crash"]);

    let restricted = plan(SCHEDULE).restrict(&cluster(5), &cluster(3));
    let text = serialize(&restricted, &cluster(3));
    assert_eq!(
        plan_with(&text, &cluster(3), 1).schedule,
        with_names(&restricted.schedule)
    );
}

/// Binds a triggered fault whose `sender` is n1 and whose `receiver` is the given endpoint.
fn bind(keys: &str, receiver: u32) -> Result<String, BindError> {
    let plan = plan(&format!("[[fault]]\non = {{ sent = {{}} }}\n{keys}"));
    let cluster = cluster(5);
    let lookup = |reference: &Reference| {
        let mut set = EndpointSet::empty(cluster.layout());
        match reference {
            Reference::Sender => set.insert(Endpoint(1)),
            Reference::Receiver => set.insert(Endpoint(receiver)),
            _ => {}
        }
        set
    };
    let binding = plan.schedule.faults[0].bind(&cluster, lookup);
    binding.map(|binding| binding.summary)
}

#[test]
fn dynamic_names_work_in_every_selector() {
    for (kind, selector, summary) in [
        ("kill", "targets = ['sender', 'n4']", "kill n1 n4"),
        (
            "partition",
            "targets = 'receiver'",
            "partition n3 | n0 n1 n2 n4",
        ),
        (
            "partition",
            "between = ['sender', 'n0']",
            "partition n1 | n0",
        ),
        ("one-way", "to = 'sender'", "partition n0 n2 n3 n4 → n1"),
        (
            "one-way",
            "from = 'receiver'\nto = 'sender'",
            "partition n3 → n1",
        ),
        (
            "hold",
            "sides = [['nodes'], ['sender', 'receiver']]",
            "hold n0 n2 n4 | n1 n3",
        ),
        (
            "loss",
            "targets = 'sender'\ncount = 1",
            "loss of 1 message around n1",
        ),
    ] {
        let keys = format!("kind = '{kind}'\n{selector}");
        assert_eq!(bind(&keys, 3).as_deref(), Ok(summary));
    }
}

#[test]
fn empty_names_do_not_bind() {
    let client = 9;
    assert!(bind("kind = 'kill'\ntargets = ['sender', 'busiest']", 3).is_err());
    assert!(bind("kind = 'kill'\ntargets = 'receiver'", client).is_err());
    assert!(bind("kind = 'hold'\nfrom = 'sender'\nto = 'receiver'", client).is_ok());
}

#[test]
fn invalid_reactive_keys() {
    let kill = "[[fault]]\nname = 'crash'\nkind = 'kill'\n";
    let timed = format!("{kill}targets = 'n0'\nfor = '1s'\n");
    let hold = "[[fault]]\nname = 'wait'\nkind = 'hold'\nfor = '1s'\n";
    let errors = [
        format!("{timed}{hold}after = 'crush'"),
        format!("{timed}after = 'wait'\n{hold}after = 'crash'"),
        format!("{timed}every = '2s'\n{hold}after = 'crash'"),
        format!("{hold}{kill}targets = 'wait'"),
        format!("{kill}targets = 'crash'"),
        format!("{kill}targets = 'sender'"),
        format!("{kill}targets = 'receiver'\non = {{ log = 'x' }}"),
        format!("[groups]\nleader = {{ last-sent = {{}} }}\n{kill}targets = 'leder'"),
        "[groups]\nleader = 'n0'".to_owned(),
        format!("{hold}grudge = {{ n0 = 'busiest' }}"),
        format!("{hold}match = {{ day = 2020-01-01 }}"),
        format!("{hold}count = 0"),
        format!("{timed}match = {{ type = 'ack' }}"),
        format!("{timed}on = {{ type = 'ack' }}"),
        format!("{timed}on = {{ sent = 'ack' }}"),
        format!("{timed}on = {{ skip = 1 }}"),
        format!("{timed}on = {{ log = '(' }}"),
        format!("{timed}on = {{ sent = {{}}, from = 'n9' }}"),
        format!("{timed}until = '5s'"),
        format!("{timed}until = {{ sent = {{}}, times = 2 }}"),
    ];
    insta::assert_snapshot!(errors.map(|text| error(&text).to_string()).join("\n\n"));
}

#[test]
fn useless_faults_are_warned_about() {
    let text = r#"fault = [
        { name = "a", kind = "kill", targets = "n0" },
        { kind = "hold", after = "a", count = 1 },
    ]"#;
    insta::assert_snapshot!(warnings(&plan(text)).join("\n"));
}
