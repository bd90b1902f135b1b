//! Tests of inferring which message fields contain values.

use std::fmt::Write as _;

use rand::RngExt as _;
use swelkie_protocol::{Rng, Seed};

use super::Run;

fn carriers(run: &Run) -> Vec<String> {
    run.analyze().source().carriers
}

/// Returns a run in which n0 receives the values 0 to 9, and forwards each to n1 as `body(value)`.
fn forwarding(body: impl Fn(u64) -> String) -> Run {
    forwarding_as(|value| value.to_string(), body)
}

/// Like [`forwarding`], but the clients send each value as `json(value)`.
fn forwarding_as(json: impl Fn(u64) -> String, body: impl Fn(u64) -> String) -> Run {
    let mut events = String::new();
    for value in 0..10 {
        let time = 10 * (value + 1);
        let request = 2 * value;
        let message = 2 * value + 1;
        let _ = writeln!(
            events,
            "{time} send {request} c3 n0 {{\"type\":\"broadcast\",\"message\":{}}}",
            json(value)
        );
        let _ = writeln!(events, "{time} deliver {request}");
        let _ = writeln!(events, "{time} send {message} n0 n1 {}", body(value));
        let _ = writeln!(events, "{} deliver {message}", time + 5);
    }
    let run = Run::new(3, &events).external();
    (0..10).fold(run, |run, value| {
        run.with_add(0, &json(value), 10 * (value + 1))
    })
}

#[test]
fn finds_labeled_values_in_any_spelling() {
    let fill = |template: &str, id: u64| template.replace('\'', "\"").replace('E', &id.to_string());
    let labeled = |id| {
        fill(
            "{'audience':['n0','n1'],'id':E,'priority':'bulk','sensitivity':2}",
            id,
        )
    };

    for (template, carrier) in [
        (
            "{'type':'x','v':{'audience':['n0','n1'],'id':E,'priority':'bulk','sensitivity':2}}",
            "x.v.id",
        ),
        (
            "{'type':'x','v':[{ 'sensitivity': 2, 'priority': 'bulk', 'id': E }]}",
            "x.v[].id",
        ),
        ("{'type':'x','id':E,'priority':'bulk','msg_id':E}", "x.id"),
        (
            "{'type':'x','id':E,'v':{'id':E,'priority':'bulk'}}",
            "x.v.id",
        ),
        ("{'type':'x','id':E,'origin':{'id':'n0'}}", "x.id"),
        ("{'type':'x','bulk':[E],'urgent':[]}", "x.bulk[]"),
        ("{'type':'x','set':{'E':'bulk'}}", "x.set{}"),
    ] {
        let run = forwarding_as(labeled, |id| fill(template, id));
        assert_eq!(carriers(&run), [carrier], "{template}");
        let arrivals = run.first_arrivals(&labeled(7));
        assert_eq!(arrivals, [Some(80), Some(85), None], "{template}");
    }
}

#[test]
fn finds_nested_values() {
    for (template, carrier) in [
        ("{'type':'x','v':E}", "x.v"),
        ("{'type':'x','batch':[[E,E],[]]}", "x.batch[][]"),
        ("{'type':'x','ops':[{'add':{'e':E}}]}", "x.ops[].add.e"),
        ("{'type':'x','v':'E'}", "x.v"),
        ("{'type':'x','set':{'E':{}}}", "x.set{}"),
        ("{'type':'x','log':{'n0':[E],'7':[E]}}", "x.log.*[]"),
        (
            "{'v':E,'type':'x','msg_id':E,'in_reply_to':E,'id':E,'ts':[E]}",
            "x.v",
        ),
        ("{'v':E}", ".v"),
        ("{'type':7,'v':E}", ".v"),
    ] {
        let run = forwarding(|value| {
            template
                .replace('\'', "\"")
                .replace('E', &value.to_string())
        });
        assert_eq!(carriers(&run), [carrier], "{template}");
        assert_eq!(
            run.first_arrivals("7"),
            [Some(80), Some(85), None],
            "{template}"
        );
        let source = run.analyze().source();
        assert!(!source.exact);
        assert!(!run.explain("7", 1, &[]).contains("inferred"));
    }
}

#[test]
fn explanation_says_when_the_inference_was_ambiguous() {
    // The nodes have had the value 0 from the start, so only a heuristic rules this field out.
    let run = forwarding(|value| format!(r#"{{"type":"x","v":{value},"epoch":0}}"#));
    assert_eq!(carriers(&run), ["x.v"]);
    assert!(
        run.explain("7", 1, &[])
            .ends_with("(message contents are inferred).")
    );
}

#[test]
fn ignores_unrelated_integers() {
    for noise in [
        "'hops':2",
        "'round':R",
        "'size':S",
        "'from':1,'ttl':[3]",
        "'clock':{'n0':S}",
        "'at':T",
        "'name':'x'",
    ] {
        let run = forwarding(|value| {
            let noise = noise.replace('R', &(3 * value + 1).to_string());
            let noise = noise.replace('S', &(value + 1).to_string());
            let noise = noise.replace('T', &(1_700_000_000_000 + value).to_string());
            format!("{{'type':'x','v':{value},{noise}}}").replace('\'', "\"")
        });
        assert_eq!(carriers(&run), ["x.v"], "{noise}");
    }
}

#[test]
fn slow_counter_is_not_a_carrier() {
    let run =
        forwarding(|value| format!("{{\"type\":\"x\",\"v\":{value},\"slow\":{}}}", value / 8));
    assert_eq!(carriers(&run), ["x.v"]);
}

#[test]
fn mixed_field_is_not_a_carrier() {
    let run = forwarding(|value| {
        format!(
            "{{\"type\":\"x\",\"v\":{value},\"mixed\":[{value},{}]}}",
            value + 1000
        )
    });
    assert_eq!(carriers(&run), ["x.v"]);
}

#[test]
fn carrier_tolerates_one_unknown_value() {
    let run = forwarding(|value| {
        let odd = if value == 4 { -1 } else { 0 };
        let list: Vec<u64> = (0..=value).collect();
        let list = serde_json::to_string(&list).unwrap();
        let list = if odd < 0 {
            list.replace("[0,", "[-1,0,")
        } else {
            list
        };
        format!("{{\"type\":\"x\",\"seen\":{list}}}")
    });
    assert_eq!(carriers(&run), ["x.seen[]"]);
    assert_eq!(run.first_arrivals("4"), [Some(50), Some(55), None]);
}

#[test]
fn skips_analysis_if_sockets_may_carry_values() {
    let mut run = forwarding(|value| format!("{{\"type\":\"x\",\"value\":{value}}}"));
    assert!(!run.analyze().is_skipped());

    run.journal += r#"{"time":0,"event":"send","id":999,"src":"n0","dest":"n2","socket":true,"body":{"type":"udp"}}"#;
    run.journal += "\n";
    let propagation = run.analyze();
    assert!(propagation.is_skipped());
    assert!(propagation.warnings()[0].contains("sockets"));
}

#[test]
fn skips_analysis_without_a_carrier() {
    let run = forwarding(|value| format!("{{\"type\":\"x\",\"packed\":\"v={value};\"}}"));
    let propagation = run.analyze();
    assert!(propagation.is_skipped());
    assert!(
        propagation.warnings()[0].contains("ever left the node"),
        "{:?}",
        propagation.warnings()
    );
    assert!(propagation.path(run.value("7")).is_none());
}

#[test]
fn messages_without_data_are_analyzed() {
    let run = forwarding(|_| "{\"type\":\"hello\"}".to_owned());
    assert!(!run.analyze().is_skipped());
    assert_eq!(run.first_arrivals("7"), [Some(80), None, None]);
}

#[test]
fn traces_values_through_services() {
    let mut run = Run::new(
        2,
        r#"
        10 send 1 c3 n0 {"type":"add","element":17,"msg_id":1}
        10 deliver 1
        11 send 2 n0 seq-kv {"type":"write","key":"set","value":[17],"msg_id":5}
        12 deliver 2
        12 send 3 seq-kv n0 {"type":"write_ok","in_reply_to":5}
        13 deliver 3
        20 send 4 n1 seq-kv {"type":"read","key":"set","msg_id":6}
        21 deliver 4
        21 send 5 seq-kv n1 {"type":"read_ok","value":[17],"in_reply_to":6}
        22 deliver 5
    "#,
    )
    .external()
    .with_add(0, "17", 10);
    run.services = vec!["seq-kv"];
    assert_eq!(carriers(&run), ["write.value[]", "read_ok.value[]"]);
    assert_eq!(run.route("17", 1), "c3 → n0 → seq-kv → n1");
}

#[test]
fn deep_bodies_do_not_overflow_the_stack() {
    let deep = format!(
        "{{\"type\":\"x\",\"v\":{}{}}}",
        "[".repeat(100_000),
        "]".repeat(100_000)
    );
    let run = forwarding(|value| {
        if value == 5 {
            deep.clone()
        } else {
            format!("{{\"type\":\"x\",\"v\":{value}}}")
        }
    });
    assert_eq!(run.first_arrivals("7"), [Some(80), Some(85), None]);
    assert!(
        run.analyze().warnings()[0].starts_with("cannot extract values from 1 message body"),
        "{:?}",
        run.analyze().warnings()
    );
}

/// Returns a run of random gossip, in a custom format if `noise` is set or else the built-in one.
fn gossip(seed: u64, noise: bool) -> Run {
    let mut rng = Seed(seed).fork("gossip");
    let nodes = 4;
    let values = 40;
    let mut events = String::new();
    let mut known: Vec<Vec<u64>> = vec![Vec::new(); nodes];
    let mut in_flight: Vec<(u64, u64, usize, Vec<u64>)> = Vec::new();
    let mut next = 0;
    let mut id = 0;
    let mut now = 0;
    let mut sent = vec![0_u64; nodes];
    while next < values || !in_flight.is_empty() {
        now += 1;
        let (due, later) = in_flight.into_iter().partition(|message| message.0 <= now);
        in_flight = later;
        for (_, id, dest, batch) in due {
            if rng.random_bool(0.2) {
                let _ = writeln!(events, "{now} drop {id} loss loss-1");
                continue;
            }
            let _ = writeln!(events, "{now} deliver {id}");
            learn(&mut known[dest], &batch);
        }
        if next < values && rng.random_bool(0.3) {
            let node = rng.random_range(0..nodes);
            id += 1;
            let _ = writeln!(
                events,
                "{now} send {id} c3 n{node} {{\"type\":\"broadcast\",\"message\":{next}}}"
            );
            let _ = writeln!(events, "{now} deliver {id}");
            learn(&mut known[node], &[next]);
            next += 1;
        }
        let src = rng.random_range(0..nodes);
        let dest = rng.random_range(0..nodes);
        if !known[src].is_empty() && next < values {
            let batch = random_batch(&known[src], &mut rng);
            id += 1;
            sent[src] += 1;
            let body = body(&batch, noise, (sent[src], known[src].len(), src));
            let _ = writeln!(events, "{now} send {id} n{src} n{dest} {body}");
            in_flight.push((now + rng.random_range(1..30_u64), id, dest, batch));
        }
    }
    let run = Run {
        builtin: !noise,
        ..Run::new(nodes, &events)
    };
    (0..values).fold(run, |run, value| run.with_add(0, &value.to_string(), 0))
}

fn learn(known: &mut Vec<u64>, batch: &[u64]) {
    known.extend(batch);
    known.sort_unstable();
    known.dedup();
}

/// Returns a random subset of `known`, which includes the newest value at least half of the time.
fn random_batch(known: &[u64], rng: &mut Rng) -> Vec<u64> {
    let mut batch: Vec<u64> = known
        .iter()
        .copied()
        .filter(|_| rng.random_bool(0.3))
        .collect();
    if rng.random_bool(0.5) {
        batch.extend(known.last());
    }
    batch.sort_unstable();
    batch.dedup();
    batch
}

fn body(batch: &[u64], noise: bool, (sent, size, src): (u64, usize, usize)) -> String {
    let list = serde_json::to_string(batch).unwrap();
    if !noise {
        return format!("{{\"type\":\"gossip\",\"messages\":{list}}}");
    }
    format!(
        "{{\"seq\":{sent},\"type\":\"sync\",\"size\":{size},\"state\":{{\"from\":{src},\"news\":{list}}},\
         \"hops\":2,\"round\":{},\"msg_id\":{sent}}}",
        sent / 3
    )
}

#[test]
fn inference_matches_exact_analysis() {
    for seed in 0..30 {
        let inferred = gossip(seed, true);
        let exact = gossip(seed, false);
        assert_eq!(carriers(&inferred), ["sync.state.news[]"], "seed {seed}");
        let inferred = inferred.analyze();
        let exact = exact.analyze();
        for value in 0..40 {
            for node in 0..4 {
                assert_eq!(
                    inferred.first_arrival(value, node),
                    exact.first_arrival(value, node),
                    "seed {seed}, {value} at n{node}"
                );
            }
        }
    }
}
