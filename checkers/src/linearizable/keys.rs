//! The history of a map of registers, key by key.
//!
//! A set of registers is linearizable if each of them is. A key has no value, null, until it is
//! written. Operations are `read`, `write` and `cas`, their values `[key, value]`, and
//! `[key, [from, to]]` for cas.
//!
//! What a node refuses is judged, too: a read with error 20 says that the value was null, a cas with
//! error 20 or 22 that it was not `from`. Where only that is wrong, the anomaly says so.
//!
//! Figures: `lin-kv.key-count`, and how many keys are not linearizable (`.invalid-key-count`).

use swelkie_text::counted;

use super::accesses::{Accesses, KeyAccess};
use super::chains::{Chains, Finding, INITIAL, Remaining};
use super::models::{Access, Register, Value};
use super::{Answer, Call, Contradiction, Position, evidence, search};
use crate::catalogue::{Catalogue, Quantity};
use crate::elements::Element;
use crate::history::History;
use crate::silence;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// How many steps searches may take in all, some ten seconds. A key with a thousand operations
/// and twenty unanswered ones takes about a thousandth of it.
const BUDGET: u64 = 100_000_000;

const REGISTER: Register = Register { initial: INITIAL };

/// Why a key has no order.
pub(super) struct Broken {
    /// The key.
    pub key: Element,
    /// Where no order goes on, as an index into the operations of the history; none if it
    /// takes too long to say where.
    pub contradiction: Option<Contradiction<Value>>,
    /// Whether there is an order if refusals say nothing.
    pub by_refusal: bool,
}

/// Judges `read`, `write` and `cas`.
#[must_use]
pub fn check(history: &History) -> Verdict {
    let mut accesses = Accesses::of(history);
    let mut local = ValueNumbers::new(accesses.values.len());
    let mut broken = Findings::default();
    let mut undecided = Findings::default();
    let mut keys = 0;
    // Within a key the order of invocation stays.
    let sorted = accesses.entries.is_sorted_by_key(|entry| entry.key);
    if !sorted {
        accesses.entries.sort_by_key(|entry| entry.key);
    }
    let mut budget = BUDGET;
    let sure = BUDGET / 2 / accesses.keys.len().max(1) as u64;
    for of_key in accesses.entries.chunk_by(|one, next| one.key == next.key) {
        let key = of_key[0].key;
        // Few keys are hard: beside what each is sure of, it may have half of what is to spare.
        let later = (accesses.keys.len() - keys - 1) as u64;
        let spare = budget.saturating_sub(sure * (later + 1));
        let share = sure + if later == 0 { spare } else { spare / 2 };
        let mut left = share;
        keys += 1;
        let decision = local.judge(of_key, &mut left);
        budget -= share - left;
        match decision {
            Decision::Linearizable => {}
            Decision::Not {
                contradiction,
                by_refusal,
            } => broken.push(Broken {
                key,
                contradiction,
                by_refusal,
            }),
            Decision::Unknown(place) => undecided.push((key, place)),
        }
    }
    let mut verdict = Verdict::valid();
    for one in &broken.first {
        verdict.blame(Validity::Invalid, evidence::broken(history, &accesses, one));
    }
    let name = "lin-kv.invalid-key-count";
    verdict.blame_more(Validity::Invalid, evidence::KIND, broken.more(), name);
    for &(key, place) in &undecided.first {
        verdict.blame(
            Validity::Unknown,
            evidence::undecided(history, &accesses, key, place),
        );
    }
    if let Some(&index) = accesses.unreadable.first.first() {
        let story = format!(
            "{} cannot be understood; expected read, write or cas with [key, value]",
            counted(accesses.unreadable.count as u64, "operation", "operations")
        );
        verdict.blame(
            Validity::Unknown,
            Anomaly::new("unreadable", story).shown_by([index]),
        );
    }
    verdict.figures.count("lin-kv.key-count", keys);
    verdict.figures.count(name, broken.count);
    silence::blame(history, false, &mut verdict);
    verdict
}

/// The figures that [`check`] sets.
pub fn names(catalogue: &mut Catalogue) {
    let counts = ["key-count", "invalid-key-count"];
    catalogue.add_all(Quantity::Count, "lin-kv", &counts);
}

enum Decision {
    Linearizable,
    Not {
        /// Where no order goes on; none if it takes too long to say where.
        contradiction: Option<Contradiction<Value>>,
        by_refusal: bool,
    },
    /// What had ended before this place can be ordered.
    Unknown(Position),
}

impl Decision {
    fn not(contradiction: Option<Contradiction<Value>>) -> Decision {
        Decision::Not {
            contradiction,
            by_refusal: false,
        }
    }

    /// The decision about calls that are those with these indices among more.
    fn of(mut self, among: impl Fn(usize) -> usize) -> Decision {
        if let Decision::Not {
            contradiction: Some(found),
            ..
        } = &mut self
        {
            found.call = among(found.call);
        }
        self
    }

    fn is_by_refusal(&mut self) {
        if let Decision::Not { by_refusal, .. } = self {
            *by_refusal = true;
        }
    }
}

impl From<Answer<Value>> for Decision {
    fn from(answer: Answer<Value>) -> Decision {
        match answer {
            Answer::Linearizable => Decision::Linearizable,
            Answer::Not(found) => Decision::not(Some(found)),
            Answer::Unknown { before } => Decision::Unknown(before),
        }
    }
}

/// Whether there is an order: by zones if all values are different, with a search for what they
/// leave open, and to say where there is none.
fn decide(calls: &[Call<Access>], values: usize, budget: &mut u64) -> Decision {
    let searched = |rest: &Remaining, budget: &mut u64| {
        let decision = Decision::from(search(&REGISTER, &rest.calls, budget));
        decision.of(|call| rest.among[call] as usize)
    };
    let mut settled = 0;
    match Chains::new(calls, values).map(Chains::judge) {
        Some(Finding::Linearizable) => return Decision::Linearizable,
        Some(Finding::Not) => {
            return match searched(&Chains::without_refusals(calls, values), budget) {
                Decision::Unknown(_) => Decision::not(None),
                found => found,
            };
        }
        Some(Finding::Refused(call)) => {
            let Access::Not(value) = calls[call].operation else {
                unreachable!("a refusal");
            };
            let states = vec![value];
            return Decision::not(Some(Contradiction { call, states }));
        }
        Some(Finding::Open(rest)) => match searched(&rest, budget) {
            // What was left out could help, but up to there all is well.
            Decision::Not {
                contradiction: Some(found),
                ..
            } if !rest.complete => settled = calls[found.call].end.unwrap_or(0),
            found => return found,
        },
        None => {}
    }
    match search(&REGISTER, calls, budget) {
        Answer::Unknown { before } => Decision::Unknown(before.max(settled)),
        answer => answer.into(),
    }
}

/// Numbers the values of one key after the other from [`INITIAL`], so that what is known of them
/// takes no more room than they are many.
struct ValueNumbers {
    of_value: Vec<Value>,
    values: Vec<Element>,
}

impl ValueNumbers {
    fn new(values: usize) -> ValueNumbers {
        ValueNumbers {
            of_value: vec![Value::MAX; values],
            values: Vec::new(),
        }
    }

    fn number(&mut self, value: Element) -> Value {
        let number = &mut self.of_value[value as usize];
        if *number == Value::MAX {
            *number = self.values.len() as Value;
            self.values.push(value);
        }
        *number
    }

    fn judge(&mut self, entries: &[KeyAccess], budget: &mut u64) -> Decision {
        self.number(INITIAL);
        let number = |entry: &KeyAccess| {
            let mut call = entry.call.clone();
            call.operation = match call.operation {
                Access::Read(value) => Access::Read(self.number(value)),
                Access::Write(value) => Access::Write(self.number(value)),
                Access::Not(value) => Access::Not(self.number(value)),
                Access::Cas(from, to) => Access::Cas(self.number(from), self.number(to)),
            };
            call
        };
        let calls: Vec<Call<Access>> = entries.iter().map(number).collect();
        let values = self.values.len();
        let mut decision = decide(&calls, values, budget).of(|call| call);
        let refused = entries.iter().any(|entry| entry.refused);
        if refused && !matches!(decision, Decision::Linearizable) {
            // What is wrong without refusals is wrong for everybody.
            let answered = (0..entries.len()).filter(|&call| !entries[call].refused);
            let answered: Vec<usize> = answered.collect();
            let heard: Vec<_> = answered.iter().map(|&call| calls[call].clone()).collect();
            match decide(&heard, values, budget).of(|call| answered[call]) {
                Decision::Linearizable => decision.is_by_refusal(),
                wrong @ Decision::Not { .. } => decision = wrong,
                Decision::Unknown(_) => {}
            }
        }
        if let Decision::Not {
            contradiction: Some(found),
            ..
        } = &mut decision
        {
            found.call = entries[found.call].operation as usize;
            for state in &mut found.states {
                *state = self.values[*state as usize];
            }
        }
        for value in self.values.drain(..) {
            self.of_value[value as usize] = Value::MAX;
        }
        decision
    }
}
