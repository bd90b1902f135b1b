//! Tests of loss, duplication, bandwidth limits and latency faults.

use super::*;

const LOSS: FaultId = FaultId(0);

#[test]
fn loss_drops_expected_fraction_at_send() {
    let mut network = network();
    network.start_fault(at(0), LOSS, between_nodes(), LinkFault::Loss(0.25));
    let sent = send_many(&mut network, at(0), 40_000);
    let lost = sent
        .iter()
        .filter(|sent| **sent == SendOutcome::Lost(LOSS))
        .count() as u64;
    assert_fraction("lost", lost, 40_000, 0.25);
    let arrived = delivered(&mut network, Time::MAX).len() as u64;
    assert_eq!(arrived + lost, 40_000);
    assert_eq!(network.affected(LOSS), lost);
}

#[test]
fn loss_affects_only_its_links() {
    let mut network = network();
    network.start_fault(at(0), LOSS, one_way(&[0], &[1]), LinkFault::Loss(1.0));
    for id in 0..1000 {
        assert_eq!(
            network.send(at(0), packet(id, 0, 1)),
            SendOutcome::Lost(LOSS)
        );
        assert_eq!(network.send(at(0), packet(id, 1, 0)), SendOutcome::Queued);
        assert_eq!(
            network.send(at(0), packet(id, 0, CLIENT)),
            SendOutcome::Queued
        );
        assert_eq!(
            network.send(at(0), packet(id, 0, SERVICE)),
            SendOutcome::Queued
        );
        assert_eq!(network.send(at(0), packet(id, 0, 0)), SendOutcome::Queued);
    }
    assert_eq!(network.affected(LOSS), 1000);
}

#[test]
fn duplicate_has_same_id_and_independent_latency() {
    let mut network = network_with_latency(Latency::exponential(ms(10)), 7);
    let fault = FaultId(0);
    network.start_fault(at(0), fault, between_nodes(), LinkFault::Duplicate(0.25));
    let sent = send_many(&mut network, at(0), 40_000);
    let duplicated = sent
        .iter()
        .filter(|sent| **sent == SendOutcome::Duplicated(fault))
        .count();
    assert_fraction("duplicated", duplicated as u64, 40_000, 0.25);
    assert_eq!(network.affected(fault), duplicated as u64);
    assert_eq!(network.in_flight().messages, 40_000 + duplicated as u64);

    let mut due_times = vec![Vec::new(); 40_000];
    for (id, due) in delivered(&mut network, Time::MAX) {
        due_times[id as usize].push(due.0 - id * 1000);
    }
    let pairs = sent.iter().zip(&due_times);
    for (sent, due_times) in pairs.clone() {
        assert_eq!(
            due_times.len(),
            if *sent == SendOutcome::Queued { 1 } else { 2 }
        );
    }
    let pairs: Vec<&Vec<u64>> = pairs
        .map(|(_, due_times)| due_times)
        .filter(|due_times| due_times.len() == 2)
        .collect();
    assert!(pairs.iter().all(|due_times| due_times[0] != due_times[1]));
    // The minimum of two independent exponentials has 0.5 times their mean, the maximum 1.5 times.
    let mean = |index: usize| {
        let sum: u64 = pairs.iter().map(|due_times| due_times[index]).sum();
        sum as f64 / pairs.len() as f64 / MS as f64
    };
    assert!((mean(0) - 5.0).abs() < 0.3, "{}", mean(0));
    assert!((mean(1) - 15.0).abs() < 0.6, "{}", mean(1));
}

#[test]
fn reorder_delays_expected_fraction() {
    let mut network = network();
    let fault = FaultId(0);
    let delay = Latency::constant(ms(3));
    let probability = 0.1;
    network.start_fault(
        at(0),
        fault,
        between_nodes(),
        LinkFault::Reorder { probability, delay },
    );
    send_many(&mut network, at(0), 40_000);
    let arrivals = delivered(&mut network, Time::MAX);
    assert_eq!(arrivals.len(), 40_000);
    let mut late = 0;
    let mut overtaken = 0;
    let mut highest = 0;
    for (id, due) in arrivals {
        let latency = due.0 - id * 1000;
        assert!(latency == 10 * MS || latency == 13 * MS);
        late += u64::from(latency == 13 * MS);
        overtaken += u64::from(id < highest);
        highest = highest.max(id);
    }
    assert_fraction("reordered", late, 40_000, probability);
    assert_eq!(network.affected(fault), late);
    // Every delayed message was overtaken, except those sent in the last 3 ms.
    assert!(
        overtaken > late * 8 / 10 && overtaken <= late,
        "{overtaken} of {late}"
    );
}

#[test]
fn delays_add_and_latest_latency_wins() {
    let mut network = network();
    let constant = |millis| Latency::constant(ms(millis));
    let due = |network: &mut Network<()>| {
        network.send(at(0), packet(1, 0, 1));
        network.drain()[0].0.nanos() / MS
    };
    let start = |network: &mut Network<()>, id, fault| {
        network.start_fault(at(0), FaultId(id), between_nodes(), fault);
    };
    assert_eq!(due(&mut network), 10);
    start(&mut network, 0, LinkFault::Delay(constant(5)));
    assert_eq!(due(&mut network), 15);
    start(&mut network, 1, LinkFault::Latency(constant(100)));
    start(&mut network, 2, LinkFault::Latency(constant(200)));
    start(&mut network, 3, LinkFault::Delay(constant(1)));
    assert_eq!(due(&mut network), 206);
    assert!(network.end_fault(at(0), FaultId(2)));
    assert_eq!(due(&mut network), 106);
    assert!(network.end_fault(at(0), FaultId(0)));
    assert_eq!(due(&mut network), 101);
    assert!(network.end_fault(at(0), FaultId(1)));
    assert!(network.end_fault(at(0), FaultId(3)));
    assert_eq!(due(&mut network), 10);
    let affected: Vec<u64> = (0..4).map(|id| network.affected(FaultId(id))).collect();
    assert_eq!(affected, [3, 2, 1, 3]);
}

#[test]
fn latency_fault_replaces_distribution() {
    let mut network = network();
    let exponential = LinkFault::Latency(Latency::exponential(ms(40)));
    network.start_fault(at(0), FaultId(0), between_nodes(), exponential);
    send_many(&mut network, at(0), 40_000);
    let arrivals = delivered(&mut network, Time::MAX);
    let sum: u64 = arrivals.iter().map(|(id, due)| due.0 - id * 1000).sum();
    let mean = sum as f64 / 40_000.0 / MS as f64;
    assert!((mean - 40.0).abs() < 1.0, "{mean}"); // 5 sigma
    assert_eq!(network.affected(FaultId(0)), 40_000);
}

#[test]
fn no_op_fault_affects_no_messages() {
    let mut network = network();
    let faults = [
        LinkFault::Delay(Latency::ZERO),
        LinkFault::Latency(Latency::constant(ms(10))),
        LinkFault::Loss(0.0),
        LinkFault::Duplicate(0.0),
        LinkFault::Bandwidth(1e18),
    ];
    for (id, fault) in (0..).zip(faults) {
        network.start_fault(at(0), FaultId(id), between_nodes(), fault);
    }
    send_many(&mut network, at(0), 1000);
    let arrivals = delivered(&mut network, Time::MAX);
    assert!(
        arrivals
            .iter()
            .all(|(id, due)| due.0 - id * 1000 == 10 * MS)
    );
    assert!((0..5).all(|id| network.affected(FaultId(id)) == 0));
}

#[test]
fn bandwidth_queues_per_directed_link() {
    let mut network = network();
    // 100 bytes per millisecond.
    network.start_fault(
        at(0),
        FaultId(0),
        between_nodes(),
        LinkFault::Bandwidth(100_000.0),
    );
    network.send(at(0), sized_packet(1, 0, 1, 100)); // transmitted during 0…1 ms
    network.send(at(0), sized_packet(2, 0, 1, 300)); // 1…4
    network.send(at(2), sized_packet(3, 0, 1, 100)); // 4…5
    network.send(at(2), sized_packet(4, 1, 0, 100)); // reverse direction: 2…3
    network.send(at(2), sized_packet(5, 0, 2, 50)); // another link: 2…2.5
    network.send(at(9), sized_packet(6, 0, 1, 1)); // idle since 5: 9…9.01
    network.send(at(9), sized_packet(7, 0, CLIENT, 999)); // not limited
    let arrivals = delivered(&mut network, at(100));
    let expected = [
        (7, at(9)),
        (1, at(11)),
        (5, Time(12_500_000)),
        (4, at(13)),
        (2, at(14)),
        (3, at(15)),
        (6, Time(19_010_000)),
    ];
    assert_eq!(arrivals, expected);
    assert_eq!(network.affected(FaultId(0)), 6);
}

#[test]
fn lowest_bandwidth_applies() {
    let mut network = network();
    let bandwidth = |rate| LinkFault::Bandwidth(rate);
    network.start_fault(at(0), FaultId(0), between_nodes(), bandwidth(100_000.0));
    network.start_fault(at(0), FaultId(1), one_way(&[0], &[1]), bandwidth(10_000.0));
    network.start_fault(at(0), FaultId(2), between_nodes(), bandwidth(1e9));
    network.send(at(0), sized_packet(1, 0, 1, 100));
    network.send(at(0), sized_packet(2, 1, 0, 100));
    assert_eq!(delivered(&mut network, at(100)), [(2, at(11)), (1, at(20))]);
    let affected = [0, 1, 2].map(|id| network.affected(FaultId(id)));
    assert_eq!(affected, [1, 1, 0]);
    // Queued messages keep their due times. Later messages are not subject to the ended limit.
    network.send(at(100), sized_packet(3, 0, 1, 100));
    assert!(network.end_fault(at(100), FaultId(1)));
    network.send(at(100), sized_packet(4, 0, 1, 100));
    assert_eq!(
        delivered(&mut network, at(200)),
        [(3, at(120)), (4, at(121))]
    );
}

#[test]
fn duplicate_consumes_bandwidth() {
    let mut network = network();
    network.start_fault(
        at(0),
        FaultId(0),
        between_nodes(),
        LinkFault::Bandwidth(100_000.0),
    );
    network.start_fault(
        at(0),
        FaultId(1),
        between_nodes(),
        LinkFault::Duplicate(1.0),
    );
    network.send(at(0), packet(1, 0, 1));
    assert_eq!(delivered(&mut network, at(100)), [(1, at(11)), (1, at(12))]);
    assert_eq!(network.affected(FaultId(0)), 1);
}

#[test]
fn fault_does_not_perturb_other_links() {
    let latency = Latency::exponential(ms(10));
    let faults = [
        LinkFault::Loss(0.5),
        LinkFault::Duplicate(0.5),
        LinkFault::Reorder {
            probability: 0.5,
            delay: latency,
        },
        LinkFault::Delay(latency),
        LinkFault::Latency(latency),
        LinkFault::Bandwidth(1e6),
        LinkFault::Partition,
        LinkFault::Hold,
    ];
    // Messages alternate between two links, and the second link has its own loss fault. No fault
    // on the first link may change the arrivals on the second.
    let run = |fault: Option<&LinkFault>| {
        let mut network = network_with_latency(latency, 7);
        network.start_fault(
            at(0),
            FaultId(9),
            one_way(&[2], &[3, 4]),
            LinkFault::Loss(0.3),
        );
        if let Some(fault) = fault {
            network.start_fault(at(0), FaultId(0), one_way(&[0], &[1]), fault.clone());
        }
        for id in 0..2000 {
            let (src, dest) = if id % 2 == 0 { (0, 1) } else { (2, 3) };
            network.send(Time(id * 1000), packet(id, src, dest));
        }
        let mut arrivals = delivered(&mut network, Time::MAX);
        arrivals.retain(|(id, _)| id % 2 == 1);
        arrivals
    };
    let baseline = run(None);
    assert_fraction("lost", 1000 - baseline.len() as u64, 1000, 0.3);
    for fault in faults {
        assert_eq!(run(Some(&fault)), baseline, "{fault:?}");
    }
}

#[test]
fn loss_is_independent_of_other_faults() {
    let lost = |other_fault: Option<LinkFault>| {
        let mut network = network();
        let others =
            other_fault.map(|fault| network.start_fault(at(0), FaultId(5), between_nodes(), fault));
        network.start_fault(at(0), LOSS, between_nodes(), LinkFault::Loss(0.3));
        let sent = send_many(&mut network, at(0), 2000);
        let affected = network.affected(LOSS);
        assert!(
            others.is_some()
                || affected
                    == sent
                        .iter()
                        .filter(|&&sent| sent == SendOutcome::Lost(LOSS))
                        .count() as u64
        );
        affected
    };
    let baseline = lost(None);
    assert_eq!(lost(Some(LinkFault::Loss(0.5))), baseline);
    assert_eq!(lost(Some(LinkFault::Duplicate(0.5))), baseline);
    assert_eq!(
        lost(Some(LinkFault::Delay(Latency::exponential(ms(1))))),
        baseline
    );
}

#[test]
fn loss_and_duplication_preserve_other_delays() {
    let due_times = |other: LinkFault| {
        let mut network = network_with_latency(Latency::exponential(ms(10)), 7);
        let delay = LinkFault::Delay(Latency::exponential(ms(5)));
        network.start_fault(at(0), FaultId(0), between_nodes(), delay);
        network.start_fault(at(0), FaultId(1), between_nodes(), other);
        send_many(&mut network, at(0), 2000);
        delivered(&mut network, Time::MAX)
    };
    let mut baseline = due_times(LinkFault::Loss(0.0));
    baseline.sort_unstable();
    let lossy = due_times(LinkFault::Loss(0.5));
    assert!((900..1100).contains(&lossy.len()));
    assert!(
        lossy
            .iter()
            .all(|arrival| baseline.binary_search(arrival).is_ok())
    );
    let mut duplicated = due_times(LinkFault::Duplicate(0.5));
    assert!((2900..3100).contains(&duplicated.len()));
    duplicated.sort_unstable();
    assert!(
        baseline
            .iter()
            .all(|arrival| duplicated.binary_search(arrival).is_ok())
    );
}

#[test]
fn each_duplicate_has_a_new_latency() {
    let mut network = network_with_latency(Latency::exponential(ms(10)), 7);
    network.start_fault(
        at(0),
        FaultId(0),
        between_nodes(),
        LinkFault::Duplicate(1.0),
    );
    for id in 0..10 {
        network.send(at(0), packet(id, 0, 1));
    }

    let mut arrivals = delivered(&mut network, Time::MAX);
    arrivals.dedup_by_key(|(_, due)| *due);
    assert_eq!(arrivals.len(), 20);
}
