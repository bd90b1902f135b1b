//! The `bank` workload: transfers between accounts, and reads of all balances.
//!
//! `transfer {from, to, amount}` → `transfer_ok`; `read` → `read_ok {balances: {"0": 20, …}}`.
//!
//! The accounts and their initial balances are fixed. A database can therefore be prepared before
//! the run, and no setup request is needed. A fault could disturb such a request, and
//! `swelkie shrink` could remove it.

use rand::RngExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use swelkie_checkers::bank::{self, Balances, Initial, NegativeBalances, Rules, TRANSFER};
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{
    Anomaly, AnomalyKind, Class, History, Operation, Value, ValueTable, Verdict, liveness, stats,
};
use swelkie_protocol::{Body, Rng};

use crate::headline::{FinalReads, all_counted, plural};
use crate::imported::ImportedHistory;
use crate::options::Options;
use crate::progress::{Probe, ProbeKind};
use crate::properties::{FinalState, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, require_null};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

/// The number of accounts. It is small so that transfers conflict: with five accounts, 70% of all
/// pairs of transfers have an account in common.
const ACCOUNTS: u32 = 5;
/// The sum of the balances, which is also Jepsen's default.
const TOTAL: i128 = 100;
const INITIAL_BALANCES: &str = r#"{"0":20,"1":20,"2":20,"3":20,"4":20}"#;
const MAX_AMOUNT: u32 = 5;

const TRANSFER_OK: ReplyFormat = ReplyFormat {
    kind: "transfer_ok",
    field: None,
    description: "a `transfer_ok`",
};
const READ_OK: ReplyFormat = ReplyFormat {
    kind: "read_ok",
    field: Some("balances"),
    description: "a `read_ok` with an object of integers in `balances`",
};
const READ: Invocation = Invocation {
    f: bank::READ,
    input: Value::Nothing,
};

/// A transfer between numbered accounts. The fields are in alphabetical order, so that they
/// serialize as canonical JSON.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Transfer {
    amount: u32,
    from: u32,
    to: u32,
}

impl Transfer {
    fn between_random_accounts(amount: u32, rng: &mut Rng) -> Transfer {
        let from = rng.random_range(0..ACCOUNTS);
        let to = (from + rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
        Transfer { amount, from, to }
    }

    fn is_valid(&self) -> bool {
        self.amount > 0 && self.from != self.to && self.from.max(self.to) < ACCOUNTS
    }

    fn invocation(&self) -> Invocation {
        Invocation {
            f: TRANSFER,
            input: Value::Json(json!(self).to_string().into()),
        }
    }
}

/// A workload that moves money between accounts and reads all balances.
pub(crate) struct Bank {
    negative_balances: NegativeBalances,
}

impl Bank {
    pub(crate) fn new(options: &Options) -> Bank {
        Bank {
            negative_balances: options.negative_balances,
        }
    }

    fn check_from(
        &self,
        history: &History,
        initial: Initial,
        final_reads: bank::FinalReads,
    ) -> Verdict {
        let rules = Rules {
            initial,
            negative_balances: self.negative_balances,
            final_reads,
        };
        bank::check(history, &rules)
    }
}

impl Workload for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    fn properties(&self) -> Properties {
        // Use several clients per node and a high rate. Only overlapping transactions test
        // isolation, and the cluster may have just one server.
        Properties {
            clients_per_node: 4,
            default_rate: 100.0,
            final_state: Some(FinalState::Shared),
            may_diverge_after_recovery: true,
            search: SearchHints {
                has_transactions: true,
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        if cx.rng.random_bool(0.5) {
            return Some(READ);
        }
        let amount = cx.rng.random_range(1..=MAX_AMOUNT);
        Some(Transfer::between_random_accounts(amount, cx.rng).invocation())
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        _cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        match f {
            bank::READ => require_null(value).map(|()| READ),
            TRANSFER => match serde_json::from_str::<Transfer>(value) {
                Ok(transfer) if transfer.is_valid() => Ok(transfer.invocation()),
                _ => Err(AdoptError::invalid_value(
                    value,
                    "an object with a positive `amount`, and two of the accounts 0 to 4 in \
                     `from` and `to`",
                )),
            },
            _ => Err(AdoptError::UnknownFunction(self.schema().operations())),
        }
    }

    fn final_invocation(&self, _node: usize, step: usize) -> Option<Invocation> {
        (step == 0).then_some(READ)
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![
            Probe::write(TRANSFER, "a transfer"),
            Probe::read(READ.f, "a read"),
        ]
    }

    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        if kind.writes() {
            // Transfer 1 between two accounts that are chosen at random for each attempt. Some
            // account can always pay that much, so an attempt eventually succeeds.
            Transfer::between_random_accounts(1, cx.rng).invocation()
        } else {
            READ
        }
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        if invocation.f == READ.f {
            return Some(Body::concat(&[r#"{"type":"read"}"#]));
        }
        let fields = Body::concat(&[&invocation.json(values)]);
        Some(fields.with_field("type", r#""transfer""#))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        if reply.invocation.f == TRANSFER {
            return TRANSFER_OK.acknowledgment(reply.body);
        }
        let json = READ_OK.canonical_field(reply.body)?;
        if Balances::parse(&json).is_none() {
            return Err(READ_OK.wrong_type(&json));
        }
        Ok(ReplyValue::from_json(json))
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        if f == READ.f { READ_OK.field } else { None }
    }

    fn role(&self, operation: &Operation) -> Role {
        if operation.f == READ.f {
            Role::Read
        } else {
            Role::Write
        }
    }

    fn is_read_only(&self, invocation: &Invocation) -> bool {
        invocation.f == READ.f
    }

    fn recovered(&self, history: &History) -> bool {
        let anomalies = self.check(history).anomalies;
        let is_late =
            |anomaly: &Anomaly| matches!(anomaly.class, Class::Convergence | Class::Silence);
        !anomalies.iter().any(is_late) && !liveness::has_suspect(history)
    }

    fn schema(&self) -> Schema {
        Schema::Bank
    }

    fn check(&self, history: &History) -> Verdict {
        let initial = Balances::parse(INITIAL_BALANCES).expect("the constant is an object");
        self.check_from(
            history,
            Initial::Balances(initial),
            bank::FinalReads::UntilAgreement,
        )
    }

    /// Checks an imported history, which does not record the initial balances. Unless the user
    /// gives them or the history comes from a Swelkie run, any account is accepted, and the default
    /// total is assumed only if some read confirms it. The final balances are checked only if the
    /// history marks final reads.
    fn check_imported(&self, imported: &mut ImportedHistory) -> Verdict {
        let mut verdict = Verdict::valid();
        let has_final_reads = imported.select_final_reads(&mut verdict);
        let history = &*imported.history;

        // A history with reads that are marked `recovery` comes from a Swelkie run, whose initial
        // balances are known.
        let is_of_run = !imported.recovery.is_empty();
        let final_reads = match (has_final_reads, is_of_run) {
            (false, _) => bank::FinalReads::Absent,
            (true, false) => bank::FinalReads::Once,
            (true, true) => bank::FinalReads::UntilAgreement,
        };
        let of_run = is_of_run.then_some(INITIAL_BALANCES);
        if let Some(initial) = imported.initial.or(of_run).and_then(Balances::parse) {
            let initial = Initial::Balances(initial);
            return verdict.merge(self.check_from(history, initial, final_reads));
        }

        let total = bank::totals(history)
            .find(|&total| total == TOTAL)
            .or_else(|| bank::totals(history).next())
            .unwrap_or(TOTAL);
        let verdict = verdict.merge(self.check_from(history, Initial::Total(total), final_reads));
        if total == TOTAL {
            return verdict;
        }

        let text = format!(
            "no read has the default total of {TOTAL}, so the reads were only compared with the \
             first, whose total is {total}\nhelp: pass the initial balances with --initial-value"
        );
        verdict.merge(Verdict::unknown(AnomalyKind::Undecided, text))
    }

    fn describe_valid(
        &self,
        history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        let mut text = format!(
            "{} had a total of {}",
            all_counted(verdict.metrics.count_of("ops.read.ok"), "read"),
            bank::totals(history).next()?,
        );
        if self.negative_balances == NegativeBalances::Forbid {
            text += " and no negative balance";
        }

        let transfers = plural(verdict.metrics.count_of("ops.transfer.ok"), "transfer");
        let ending = match verdict.metrics.count_of("bank.reconciled-count") {
            0 => format!(", across {transfers}; the final balances were not checked"),
            reads => format!(
                ", and {} {} consistent with {transfers}",
                all_counted(reads, "final read"),
                if reads == 1 { "was" } else { "were" },
            ),
        };
        Some(text + &ending)
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[TRANSFER, READ.f]);
        bank::register_metrics(catalog);
    }
}
