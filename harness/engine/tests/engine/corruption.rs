//! The choice of the node that corruptions strike, and the replacement of its disk.

use std::time::Duration;

use swelkie_checkers::Outcome;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::{FaultNote, Output, ViolationKind};
use swelkie_faults::victim_rank;
use swelkie_protocol::{Intact, Seed, Suitability};

use crate::driver::{
    Reaction, Run, circumstances_at, config, echo, is_start_of, run_with_files, seconds,
};

/// Corruptions at 1 s, 4 s and 7 s.
const CORRUPTIONS: &str =
    r#"fault = [{ kind = "corrupt", targets = "corruption-victim", at = "1s", every = "3s" }]"#;

/// Returns the node that each corruption has damaged, in order.
fn victims(run: &Run) -> Vec<&str> {
    let damage = run.outcome.faults.iter().flat_map(|fault| fault.damage());
    damage.map(|(node, _)| node).collect()
}

#[test]
fn first_corruption_that_can_damage_something_chooses_the_only_victim() {
    // The best candidate at 4 s is n2. At 7 s, it is any other node.
    let files = |time, node| match node {
        _ if time < seconds(4) => Err(Intact::NoData),
        2 if time < seconds(7) => Ok(Suitability::Full),
        2 => Ok(Suitability::NeverSynced),
        _ if time < seconds(7) => Ok(Suitability::NeverSynced),
        _ => Ok(Suitability::Full),
    };
    let run = run_with_files(config(5, CORRUPTIONS), files, echo);

    assert_eq!(victims(&run), ["n2", "n2"]);
    let kills = run.times_of(|command| matches!(command, Output::Kill { .. }));
    assert_eq!(kills, [seconds(4), seconds(7)]);
}

#[test]
fn rank_decides_between_equal_nodes() {
    let names = ["n0", "n1", "n2"];
    for seed in (0..8).map(Seed) {
        let mut config = config(3, CORRUPTIONS);
        config.seed = seed;
        let run = run_with_files(config, |_, _| Ok(Suitability::Full), echo);

        let first = names.into_iter().min_by_key(|name| victim_rank(seed, name));
        assert_eq!(victims(&run), [first.unwrap(); 3]);
    }
}

#[test]
fn corruption_without_a_victim_gives_the_reason_of_the_closest_node() {
    let files = |_, node| match node {
        1 => Err(Intact::OnlyLastWrites),
        _ => Err(Intact::NoMatch(Vec::new())),
    };
    let run = run_with_files(config(3, CORRUPTIONS), files, echo);

    let note = FaultNote::Undamaged {
        node: "n1".to_owned(),
        reason: Intact::OnlyLastWrites,
    };
    assert_eq!(run.outcome.unfired[0].reason, note.to_string());
    assert!(run.outcome.faults.iter().all(|fault| fault.start.is_none()));
}

/// Corrupts n0 at 1 s, after which it exits until 5 s. `later` are further faults.
fn run_with_write_off(later: &str) -> Run {
    let schedule =
        format!(r#"fault = [{{ kind = "corrupt", targets = "n0", at = "1s" }}, {later}]"#);
    let files = |_, _| Ok(Suitability::Full);
    run_with_files(config(3, &schedule), files, |delivery| {
        let is_damaged = (seconds(1)..seconds(5)).contains(&delivery.time);
        if delivery.node == 0 && delivery.is("init") && is_damaged {
            return Reaction::Exit;
        }
        echo(delivery)
    })
}

#[test]
fn wipe_brings_a_corrupted_node_back_and_ends_its_excuse() {
    for (fault, restart) in [("'restart'", 5), ("'kill', for = '1s'", 6)] {
        let wipe = format!("{{ kind = {fault}, targets = 'n0', at = '5s', wipe = true }}");
        let run = run_with_write_off(&wipe);
        let outcome = &run.outcome;

        assert_eq!(run.times_of(is_start_of(0))[2..], [seconds(restart)]);
        assert!(outcome.history.nodes[0].checked);
        assert_eq!(outcome.faults[1].affected, 1);
        assert_eq!(outcome.faults[1].notes, []);

        let excuse = (CircumstanceKind::Corrupted, Some(0));
        assert!(circumstances_at(outcome, seconds(4)).contains(&excuse));
        assert!(!circumstances_at(outcome, seconds(restart)).contains(&excuse));

        // Only what the node acknowledged on its old disk is gone with that disk.
        let [write_off] = &outcome.write_offs[..] else {
            panic!("{:?}", outcome.write_offs);
        };
        let operations = outcome.history.operations.iter();
        let (old, new): (Vec<_>, Vec<_>) = operations
            .filter(|each| each.node == 0 && each.outcome == Outcome::Ok)
            .partition(|each| write_off.includes(each));
        assert!(old.last().unwrap().invoked <= seconds(1).nanos());
        assert!(new[0].invoked >= seconds(restart).nanos());
    }
}

#[test]
fn corrupted_node_stays_down_without_a_wipe_or_after_a_permanent_kill() {
    for later in [
        "{ kind = 'restart', targets = 'n0', at = '5s' }",
        "{ kind = 'kill', targets = 'n0', at = '3s', forever = true }, \
         { kind = 'restart', targets = 'n0', at = '5s', wipe = true }",
    ] {
        let run = run_with_write_off(later);
        assert_eq!(run.times_of(is_start_of(0)).len(), 2, "{later}");
        assert_eq!(run.outcome.write_offs[0].replaced, None, "{later}");
    }
}

#[test]
fn failure_after_a_wipe_is_not_merged_with_the_excused_one() {
    let schedule = r#"fault = [
        { kind = "corrupt", targets = "n0", at = "1s" },
        { kind = "restart", targets = "n0", at = "5s", wipe = true },
    ]"#;
    let mut config = config(3, schedule);
    config.init_timeout = Duration::from_secs(1);
    let files = |_, _| Ok(Suitability::Full);
    let run = run_with_files(config, files, |delivery| {
        if delivery.node == 0 && delivery.time > seconds(1) {
            return Reaction::Ignore;
        }
        echo(delivery)
    });

    assert_eq!(run.violations(), [(ViolationKind::InitTimeout, 0); 2]);
    let last = run.outcome.violations.iter().last().unwrap();
    let excuse = (CircumstanceKind::Corrupted, Some(0));
    assert!(!circumstances_at(&run.outcome, last.first_time).contains(&excuse));
}
