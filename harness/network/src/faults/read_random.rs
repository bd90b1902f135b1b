//! Reads `[random]`.

use swelkie_protocol::text::either;
use swelkie_protocol::text::mistake::Mistake;
use swelkie_protocol::text::toml::Item;

use super::file::{RandomFaults, Word};
use super::kinds::FaultKind;
use super::spec::{self, Value};
use super::value::{KnownTable, ScheduleReader};

impl ScheduleReader {
    pub(super) fn random(&mut self, value: &Item) -> Option<RandomFaults> {
        let table = self.table(value, "[random]", &spec::random_keys())?;
        let kinds = self.kinds(table.get("kinds")?)?;
        let mut random = RandomFaults::new("random", kinds);
        random.span = table.key_span("kinds");
        let mut duration = |key: &str| table.get(key).and_then(|value| self.duration(value, key));
        random.until = duration("until");
        random.at = duration("at").unwrap_or(random.at);
        random.interval = duration("interval").unwrap_or(random.interval);
        if let (true, Some(span)) = (random.interval.is_zero(), table.key_span("interval")) {
            let title = "`interval` is zero: faults need time between them";
            self.toml
                .wrong(Mistake::at(span, title).label("expected a duration above zero"));
        }
        if let (true, Some(span)) = (
            random.until.is_some_and(|u| u <= random.at),
            table.key_span("until"),
        ) {
            let title = "`until` is not after `at`: there would be no random fault";
            self.toml
                .wrong(Mistake::at(span, title).label("expected a later time"));
        }
        self.random_settings(&table, &mut random);
        if let Some(targets) = table.get("targets") {
            random.targets = self.random_targets(targets, &random.kinds);
        }
        Some(random)
    }

    fn kinds(&mut self, value: &Item) -> Option<Vec<FaultKind>> {
        let list = self.list(value, "kinds", Value::Kinds, true)?;
        let mut kinds = Vec::new();
        for element in list {
            let kind = self.kind(element)?;
            if kinds.contains(&kind) {
                let title = format!("{kind} is named twice");
                self.toml
                    .wrong(Mistake::at(element.span(), title).label("expected each kind once"));
            } else {
                kinds.push(kind);
            }
        }
        if kinds.is_empty() {
            let label = r#"expected kinds such as "partition""#;
            self.toml
                .wrong(Mistake::at(value.span(), "`kinds` is empty").label(label));
        }
        Some(kinds)
    }

    /// How much of it, for kinds that are drawn.
    fn random_settings(&mut self, table: &KnownTable, random: &mut RandomFaults) {
        let idle = spec::settings().filter(|kind| !random.kinds.contains(kind));
        for key in idle.map(FaultKind::name) {
            let Some(place) = table.key_span(key) else {
                continue;
            };
            let title = format!("`{key}` is set, but `kinds` does not have {key:?}");
            let help = format!("add {key:?} to `kinds`, or leave `{key}` away");
            self.toml.wrong(
                Mistake::at(place, title)
                    .label("it would do nothing")
                    .help(help),
            );
        }
        let said = spec::settings().filter_map(|kind| self.setting(kind, table.get(kind.name())?));
        random.effects = said.collect();
    }

    fn random_targets(&mut self, value: &Item, kinds: &[FaultKind]) -> Option<Vec<Word>> {
        let list = self.list(value, "targets", Value::Words, true)?;
        let words: Vec<_> = list.iter().map(|word| self.random_word(word)).collect();
        let words = words.into_iter().collect::<Option<Vec<Word>>>()?;
        for kind in kinds {
            if !words.iter().any(|word| word.suits(*kind)) {
                let title = format!("none of these targets suits {:?}", kind.name());
                let suiting = Word::ALL.into_iter().filter(|word| word.suits(*kind));
                let label = format!("expected {}", either(suiting.map(Word::name), "\""));
                self.toml
                    .wrong(Mistake::at(value.span(), title).label(label));
            }
        }
        Some(words)
    }
}
