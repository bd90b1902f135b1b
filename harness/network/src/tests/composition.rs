//! Tests of overlapping faults.

use super::*;

#[test]
fn ending_fault_leaves_others_active() {
    let mut network = network();
    let partitions = [FaultId(0), FaultId(1)];
    network.start_fault(
        at(0),
        partitions[0],
        one_way(&[0], &[1, 2]),
        LinkFault::Partition,
    );
    network.start_fault(
        at(0),
        partitions[1],
        one_way(&[0], &[1]),
        LinkFault::Partition,
    );
    network.send(at(0), packet(1, 0, 1));
    assert_eq!(dropped_ids(&mut network, at(10)), [(1, partitions[0])]);
    assert!(network.end_fault(at(10), partitions[0]));
    network.send(at(10), packet(2, 0, 1));
    network.send(at(10), packet(3, 0, 2));
    assert_eq!(
        network.poll(at(20)),
        Some(Arrival::Dropped {
            packet: packet(2, 0, 1),
            fault: partitions[1]
        })
    );
    assert_eq!(delivered_ids(&mut network, at(20)), [3]);
    assert!(network.end_fault(at(20), partitions[1]));
    network.send(at(20), packet(4, 0, 1));
    assert_eq!(delivered_ids(&mut network, at(30)), [4]);
    // Both partitions covered message 1, but only the second covered message 2.
    assert_eq!(
        partitions.map(|partition| network.affected(partition)),
        [1, 2]
    );
}

#[test]
fn ending_inactive_fault_does_nothing() {
    let mut network = network();
    assert!(!network.end_fault(at(0), FaultId(0)));
    network.start_fault(at(0), FaultId(0), between_nodes(), LinkFault::Partition);
    assert!(!network.end_fault(at(0), FaultId(1)));
    network.send(at(0), packet(1, 0, 1));
    assert_eq!(dropped_ids(&mut network, at(10)).len(), 1);
    assert!(network.end_fault(at(10), FaultId(0)));
    assert!(!network.end_fault(at(10), FaultId(0)));
    assert_eq!(network.affected(FaultId(0)), 1);
    assert_eq!(network.affected(FaultId(1)), 0);
}

#[test]
#[should_panic(expected = "it is already active")]
fn starting_active_fault_panics() {
    let mut network = network();
    network.start_fault(at(0), FaultId(0), between_nodes(), LinkFault::Partition);
    network.start_fault(at(1), FaultId(0), between_nodes(), LinkFault::Loss(0.5));
}

#[test]
fn restarted_fault_keeps_its_count() {
    let mut network = network();
    for round in 0..3 {
        network.start_fault(
            at(20 * round),
            FaultId(0),
            between_nodes(),
            LinkFault::Partition,
        );
        network.send(at(20 * round), packet(round, 0, 1));
        assert_eq!(dropped_ids(&mut network, at(20 * round + 10)).len(), 1);
        network.end_fault(at(20 * round + 10), FaultId(0));
    }
    assert_eq!(network.affected(FaultId(0)), 3);
}

#[test]
fn message_waits_for_last_hold() {
    let mut network = network();
    let holds = [FaultId(0), FaultId(1), FaultId(2)];
    network.start_fault(at(0), holds[0], between_nodes(), LinkFault::Hold);
    network.start_fault(at(0), holds[1], one_way(&[0], &[1]), LinkFault::Hold);
    network.send(at(0), packet(1, 0, 1));
    network.send(at(0), packet(2, 0, 2));
    assert_eq!(network.poll(at(15)), None);
    // A hold that starts while a message is held extends the wait.
    network.start_fault(at(15), holds[2], one_way(&[0], &[1]), LinkFault::Hold);
    network.end_fault(at(20), holds[0]);
    assert_eq!(delivered(&mut network, at(20)), [(2, at(20))]);
    network.end_fault(at(30), holds[1]);
    assert_eq!(network.poll(at(30)), None);
    network.end_fault(at(40), holds[2]);
    assert_eq!(delivered(&mut network, at(40)), [(1, at(40))]);
    assert_eq!(holds.map(|hold| network.affected(hold)), [2, 1, 1]);
}

#[test]
fn new_hold_catches_released_message() {
    let mut network = network();
    network.start_fault(at(0), FaultId(0), between_nodes(), LinkFault::Hold);
    network.send(at(0), packet(1, 0, 1));
    assert_eq!(network.poll(at(10)), None);
    network.end_fault(at(20), FaultId(0));
    network.start_fault(at(20), FaultId(1), between_nodes(), LinkFault::Hold);
    assert_eq!(network.poll(at(30)), None);
    network.end_fault(at(40), FaultId(1));
    assert_eq!(delivered(&mut network, at(40)), [(1, at(40))]);
}

#[test]
fn partition_applies_when_hold_ends() {
    let mut network = network();
    let hold = FaultId(0);
    let partition = FaultId(1);
    let brief = FaultId(2);
    network.start_fault(at(0), hold, between_nodes(), LinkFault::Hold);
    network.start_fault(at(0), partition, one_way(&[0], &[1]), LinkFault::Partition);
    network.start_fault(at(0), brief, one_way(&[0], &[2]), LinkFault::Partition);
    network.send(at(0), packet(1, 0, 1));
    network.send(at(0), packet(2, 0, 2));
    assert_eq!(network.poll(at(12)), None);
    // This partition ends before the hold does, so it drops nothing.
    network.end_fault(at(12), brief);
    network.end_fault(at(20), hold);
    let arrivals: Vec<_> = std::iter::from_fn(|| network.poll(at(20))).collect();
    let due = at(20);
    let expected = [
        Arrival::Dropped {
            packet: packet(1, 0, 1),
            fault: partition,
        },
        Arrival::Delivered {
            packet: packet(2, 0, 2),
            due,
        },
    ];
    assert_eq!(arrivals, expected);
    let affected = [hold, partition, brief].map(|fault| network.affected(fault));
    assert_eq!(affected, [2, 1, 0]);
}

#[test]
fn duplicated_message_counts_once_per_fault() {
    let mut network = network_with_latency(Latency::exponential(ms(10)), 7);
    let faults = [
        LinkFault::Duplicate(1.0),
        LinkFault::Delay(Latency::constant(ms(1))),
        LinkFault::Partition,
        LinkFault::Hold,
    ];
    for (id, fault) in (0..).zip(faults) {
        network.start_fault(at(0), FaultId(id), between_nodes(), fault);
    }
    send_many(&mut network, at(0), 500);
    assert_eq!(network.poll(at(1000)), None);
    // A hold that starts while both copies are held also counts them once.
    network.start_fault(at(1000), FaultId(4), between_nodes(), LinkFault::Hold);
    network.end_fault(at(1000), FaultId(3));
    network.end_fault(at(1000), FaultId(4));
    assert_eq!(dropped_ids(&mut network, at(1000)).len(), 1000);
    let affected: Vec<u64> = (0..5).map(|id| network.affected(FaultId(id))).collect();
    assert_eq!(affected, [500; 5]);
}

#[test]
fn message_is_duplicated_at_most_once() {
    let mut network = network();
    network.start_fault(
        at(0),
        FaultId(0),
        between_nodes(),
        LinkFault::Duplicate(1.0),
    );
    network.start_fault(
        at(0),
        FaultId(1),
        between_nodes(),
        LinkFault::Duplicate(1.0),
    );
    assert_eq!(
        network.send(at(0), packet(1, 0, 1)),
        SendOutcome::Duplicated(FaultId(0))
    );
    assert_eq!(delivered_ids(&mut network, at(10)), [1, 1]);
    network.start_fault(at(10), FaultId(2), between_nodes(), LinkFault::Loss(1.0));
    assert_eq!(
        network.send(at(10), packet(2, 0, 1)),
        SendOutcome::Lost(FaultId(2))
    );
    assert_eq!(network.in_flight().messages, 0);
    let affected = [0, 1, 2].map(|id| network.affected(FaultId(id)));
    assert_eq!(affected, [1, 1, 1]);
}

#[test]
fn ring_connects_each_node_to_majority() {
    let mut network = network();
    // Each node drops messages from the two nodes opposite it in the ring.
    let grudge = (0..5)
        .map(|node| set(&[(node + 2) % 5, (node + 3) % 5]))
        .collect();
    network.start_fault(
        at(0),
        FaultId(0),
        Links::Grudge(grudge),
        LinkFault::Partition,
    );
    for id in 0..25 {
        network.send(at(0), packet(id, id as u32 / 5, id as u32 % 5));
    }
    let received = delivered_ids(&mut network, at(10));
    for dest in 0..5 {
        assert_eq!(received.iter().filter(|&&id| id % 5 == dest).count(), 3);
    }
    assert_eq!(network.affected(FaultId(0)), 10);
}
