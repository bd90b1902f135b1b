//! Reads a schedule file: TOML with places, then table by table against the
//! vocabulary. Everything wrong is collected, not only the first thing.

use rustc_hash::FxHashSet;
use swelkie_protocol::text::either;
use swelkie_protocol::text::mistake::{Mistake, Mistakes, Source};
use swelkie_protocol::text::toml::{DeValue, Item, Spanned};

use super::file::{FaultEntry, File, Group, LinkSection, NetworkSection, Place, Word};
use super::kinds::{FaultEffect, FaultKind};
use super::spec::{self, TableKey, Value, fault_keys};
use super::value::{KnownTable, ScheduleReader};
use crate::LinkFault;

/// Reads a schedule file. `name` is what messages call it.
///
/// ```
/// use std::time::Duration;
/// use swelkie_network::faults::{Participants, parse, resolve};
/// use swelkie_protocol::Seed;
///
/// let file = parse(
///     "faults.toml",
///     r#"
///     [network]                          # what it is like all the time
///     latency = "100ms exponential"
///
///     [groups]
///     left = ["n0", "n1"]
///
///     [[fault]]
///     kind = "partition"
///     at = "5s"                          # since operations began
///     for = "10s"                        # until the final heal without it
///     targets = "left"                   # against all others
///
///     [[fault]]
///     kind = "kill"
///     at = "2s"
///     for = "1s"
///     every = "8s"
///     targets = "one"                    # another one each time
///     "#,
/// )?;
/// let cluster = Participants {
///     nodes: ["n0", "n1", "n2"].map(Into::into).to_vec(),
///     services: Vec::new(),
///     time_limit: Duration::from_secs(20),
/// };
/// let plan = resolve(&file, &cluster, Seed(7))?;
/// assert_eq!(plan.schedule.faults[1].summary, "cut n0 n1 | n2");
/// assert_eq!(plan.schedule.faults[2].name, "kill-1.2");
/// # Ok::<(), swelkie_protocol::text::mistake::Mistakes>(())
/// ```
///
/// # Errors
/// Everything that can be seen to be wrong without knowing the nodes.
pub fn parse(name: &str, text: &str) -> Result<File, Mistakes> {
    let mut file = File {
        source: Source::new(name, text),
        ..File::default()
    };
    let mut reader = ScheduleReader::default();
    if let Some(root) = reader.toml.document(text) {
        reader.file(&root, &mut file);
    }
    file.source.judge(reader.toml.mistakes)?;
    Ok(file)
}

impl ScheduleReader {
    fn file(&mut self, root: &Item, file: &mut File) {
        let Some(table) = self.table(root, "the file", spec::FILE) else {
            return;
        };
        if let Some(network) = table.get("network") {
            file.network = self.network(network).unwrap_or_default();
        }
        if let Some(groups) = table.get("groups") {
            file.groups = self.groups(groups);
        }
        if let Some(faults) = table.get("fault") {
            let tables = self.toml.tables(faults, "[[fault]]");
            file.faults = tables
                .iter()
                .filter_map(|fault| self.fault(fault))
                .collect();
            self.names_differ(&file.faults);
        }
        if let Some(random) = table.get("random") {
            file.random = self.random(random).into_iter().collect();
        }
    }

    fn network(&mut self, value: &Item) -> Option<NetworkSection> {
        let table = self.table(value, "[network]", &spec::network_keys())?;
        let mut latency = |key: &str| table.get(key).and_then(|value| self.latency(value, key));
        let (latency, client_latency) = (latency("latency"), latency("client-latency"));
        let everywhere = self.settings(&table, spec::network_settings());
        let links = table
            .get("link")
            .map_or(&[][..], |v| self.toml.tables(v, "[[network.link]]"));
        Some(NetworkSection {
            latency,
            client_latency,
            everywhere,
            links: links.iter().filter_map(|link| self.link(link)).collect(),
        })
    }

    /// What a table says of these kinds of faults on links.
    fn settings(
        &mut self,
        table: &KnownTable,
        kinds: impl Iterator<Item = FaultKind>,
    ) -> Vec<LinkFault> {
        let effects = kinds.filter_map(|kind| self.setting(kind, table.get(kind.name())?));
        let faults = effects.map(|effect| match effect {
            FaultEffect::Link(fault) => Some(fault),
            FaultEffect::Process(_) => None,
        });
        faults.flatten().collect()
    }

    fn link(&mut self, value: &Item) -> Option<LinkSection> {
        let keys = spec::link_keys();
        let table = self.table(value, "[[network.link]]", &keys)?;
        let before = self.toml.mistakes.len();
        let faults = self.settings(&table, spec::link_settings());
        let place = self.place(&table, &keys);
        if faults.is_empty() && self.toml.mistakes.len() == before {
            let settings = spec::link_settings().map(FaultKind::name);
            let label = format!("expected {}", either(settings, "`"));
            let title = "[[network.link]] does not say what these links are like";
            self.toml
                .wrong(Mistake::at(value.span(), title).label(label));
        }
        Some(LinkSection {
            place: place?,
            faults,
            span: value.span(),
        })
    }

    fn groups(&mut self, value: &Item) -> Vec<Group> {
        let DeValue::Table(table) = value.get_ref() else {
            let mistake = Mistake::at(value.span(), "`groups` is a table of names")
                .label("expected [groups], and lines such as left = [\"n0\", \"n1\"]");
            self.toml.wrong(mistake);
            return Vec::new();
        };
        let mut groups = Vec::new();
        for (name, members) in table.iter() {
            let text: &str = name.get_ref();
            if Word::parse(text).is_some() || spec::SETS.contains(&text) {
                let title = format!("a group cannot be called `{text}`");
                let label = "this word has a meaning of its own";
                self.toml
                    .wrong(Mistake::at(name.span(), title).label(label));
            }
            if let Some(members) = self.names_list(members, text) {
                let name = Spanned::new(name.span(), text.to_owned());
                groups.push(Group { name, members });
            }
        }
        groups
    }

    fn fault(&mut self, value: &Item) -> Option<FaultEntry> {
        let kind = self.fault_kind(value)?;
        let keys = fault_keys(*kind.get_ref());
        let what = format!("a fault of kind {:?}", kind.get_ref().name());
        let before = self.toml.mistakes.len();
        let table = self.table(value, &what, &keys)?;
        let keys_are_right = self.toml.mistakes.len() == before;
        let optional = |key: &str| {
            keys.iter()
                .any(|known| known.name == key)
                .then(|| table.get(key))
                .flatten()
        };
        let name = optional("name").and_then(|value| self.name(value));
        let at = optional("at")
            .and_then(|value| Some(Spanned::new(value.span(), self.duration(value, "at")?)));
        let every = optional("every")
            .and_then(|value| Some(Spanned::new(value.span(), self.duration(value, "every")?)));
        let lasts = optional("for").and_then(|value| self.duration(value, "for"));
        let forever = optional("forever").and_then(|value| self.toml.flag(value, "forever"));
        self.times(&kind, &table, lasts, forever == Some(true));
        if let Some(zero) = every.as_ref().filter(|every| every.get_ref().is_zero()) {
            let title = "`every` is zero: it would begin all the time";
            self.toml
                .wrong(Mistake::at(zero.span(), title).label("expected a duration above zero"));
        }
        let power = optional("power").and_then(|value| self.toml.flag(value, "power"));
        let does = if power == Some(true) {
            FaultKind::Power
        } else {
            *kind.get_ref()
        };
        let effect = self.effect(does, &table);
        let place = self.place(&table, &keys);
        let place = place.and_then(|place| match place {
            // What is missing may be behind the key that is wrong.
            Place::Anywhere if !keys_are_right => None,
            place => self.placed(&kind, place),
        });
        Some(FaultEntry {
            name,
            at: at?,
            lasts,
            every,
            place: place?,
            effect: effect?,
            forever: forever == Some(true),
            kind,
        })
    }

    /// The kind; without one, or if it is unknown, nothing else can be judged.
    fn fault_kind(&mut self, value: &Item) -> Option<Spanned<FaultKind>> {
        let DeValue::Table(table) = value.get_ref() else {
            self.table(value, "[[fault]]", &[]);
            return None;
        };
        let Some(kind) = table.get("kind") else {
            // Unknown keys are named, too: one of them may be a mistyped `kind`.
            let mut keys: Vec<TableKey> = FaultKind::ALL.into_iter().flat_map(fault_keys).collect();
            let mut seen = FxHashSet::default();
            keys.retain(|key| seen.insert(key.name));
            for key in &mut keys {
                key.required = key.name == "kind";
            }
            self.table(value, "[[fault]]", &keys);
            return None;
        };
        let found = self.kind(kind)?;
        Some(Spanned::new(kind.span(), found))
    }

    fn name(&mut self, value: &Item) -> Option<Spanned<String>> {
        let name = self.toml.text(value, "name")?;
        let plain =
            !name.get_ref().trim().is_empty() && !name.get_ref().chars().any(char::is_control);
        if !plain {
            let title = "`name` must be printable and not empty";
            self.toml
                .wrong(Mistake::at(value.span(), title).label("it stands in reports"));
        }
        plain.then_some(name)
    }

    /// `for`, `every` and `forever` against each other.
    fn times(
        &mut self,
        kind: &Spanned<FaultKind>,
        table: &KnownTable,
        lasts: Option<std::time::Duration>,
        forever: bool,
    ) {
        let timed = !kind.get_ref().is_over_at_once();
        let span = |key: &str| table.key_span(key);
        if let (Some(place), true) = (span("for"), timed && lasts.is_some_and(|l| l.is_zero())) {
            let mistake = Mistake::at(place, "`for` is zero: the fault would end as it begins")
                .label("expected a duration above zero")
                .help("leave `for` away to keep it until the final heal");
            self.toml.wrong(mistake);
        }
        if let (Some(place), true) = (span("for"), forever) {
            let mistake = Mistake::at(place, "`for` and `forever = true` contradict each other")
                .label("forever means that it never ends");
            self.toml.wrong(mistake);
        }
        if let (Some(place), true) = (span("every"), timed && span("for").is_none()) {
            let mistake = Mistake::at(
                place,
                "`every` without `for`: it would begin again without having ended",
            )
            .label("expected `for` beside it")
            .help(r#"add for = "5s""#);
            self.toml.wrong(mistake);
        }
    }

    /// Where it acts: one of the forms that the table knows.
    fn place(&mut self, table: &KnownTable, keys: &[TableKey]) -> Option<Place> {
        let known = |key: &str| keys.iter().any(|known| known.name == key);
        let said = |key: &'static str| known(key).then(|| table.get(key)).flatten();
        let places = spec::PLACES.iter().map(|key| key.name);
        let forms: Vec<&str> = places.filter(|key| said(key).is_some()).collect();
        let both_ends = forms == ["from", "to"];
        if forms.len() > 1 && !both_ends {
            let span = forms
                .iter()
                .filter_map(|key| table.key_span(key))
                .max_by_key(|s| s.start);
            let title = format!(
                "{} both say where",
                either(forms.iter().copied(), "`").replace(" or ", " and ")
            );
            let label = "expected one of them";
            self.toml.wrong(Mistake::maybe_at(span, title).label(label));
            return None;
        }
        match forms.first().copied() {
            None => Some(Place::Anywhere),
            Some("targets") => self.names(said("targets")?, "targets").map(Place::Targets),
            Some("between") => self.between(said("between")?),
            Some("sides") => self.sides(said("sides")?),
            Some("deaf") => self.deaf(said("deaf")?),
            Some(_) => {
                let mut end = |key: &'static str| said(key).map(|value| self.names(value, key));
                let (from, to) = (end("from"), end("to"));
                Some(Place::FromTo(
                    from.map_or(Some(None), |n| n.map(Some))?,
                    to.map_or(Some(None), |n| n.map(Some))?,
                ))
            }
        }
    }

    fn between(&mut self, value: &Item) -> Option<Place> {
        let list = self.list(value, "between", Value::Pair, false)?;
        let [a, b] = list else {
            let title = format!("`between` has two ends, not {}", list.len());
            let label = r#"expected these and those, such as ["n0", ["n1", "n2"]]"#;
            self.toml
                .wrong(Mistake::at(value.span(), title).label(label));
            return None;
        };
        let (a, b) = (self.names(a, "between"), self.names(b, "between"));
        Some(Place::Between(a?, b?))
    }

    fn sides(&mut self, value: &Item) -> Option<Place> {
        let list = self.list(value, "sides", Value::Sides, false)?;
        if list.len() < 2 {
            let title = "`sides` needs two sides or more";
            let label = r#"expected lists such as [["n0"], ["n1", "n2"]]"#;
            let help = r#"targets = ["n0"] sets them against all other nodes"#;
            self.toml
                .wrong(Mistake::at(value.span(), title).label(label).help(help));
            return None;
        }
        let sides: Vec<_> = list
            .iter()
            .map(|side| self.names_list(side, "sides"))
            .collect();
        sides.into_iter().collect::<Option<_>>().map(Place::Sides)
    }

    fn deaf(&mut self, value: &Item) -> Option<Place> {
        let DeValue::Table(table) = value.get_ref() else {
            let mistake = Mistake::at(value.span(), "`deaf` is a table").label(
                r#"expected for each receiver whom it does not hear, such as { n0 = ["n1"] }"#,
            );
            self.toml.wrong(mistake);
            return None;
        };
        let mut deaf = Vec::new();
        for (name, senders) in table.iter() {
            let name = Spanned::new(name.span(), name.get_ref().to_string());
            deaf.push((name, self.names(senders, "deaf")?));
        }
        Some(Place::Deaf(deaf))
    }

    /// Cuts must say what they separate.
    fn placed(&mut self, kind: &Spanned<FaultKind>, place: Place) -> Option<Place> {
        let (title, label, help) = match (*kind.get_ref(), &place) {
            (FaultKind::Partition, Place::Anywhere) => (
                "a partition does not say whom it separates",
                "expected `targets`, `sides`, `between` or `deaf`",
                r#"add targets = "majority", or sides = [["n0"], ["n1", "n2"]]"#,
            ),
            (FaultKind::OneWay, Place::Anywhere) => (
                "a one-way cut does not say which way",
                "expected `from` or `to`, or both",
                r#"add from = "one": what one node says is not heard"#,
            ),
            (kind, Place::Anywhere) if kind.on_processes() => return None,
            _ => return Some(place),
        };
        self.toml
            .wrong(Mistake::at(kind.span(), title).label(label).help(help));
        None
    }

    fn names_differ(&mut self, faults: &[FaultEntry]) {
        let mut seen = FxHashSet::default();
        for name in faults.iter().filter_map(|fault| fault.name.as_ref()) {
            if !seen.insert(name.get_ref()) {
                let title = format!("two faults are called {:?}", name.get_ref());
                self.toml
                    .wrong(Mistake::at(name.span(), title).label("expected a name of its own"));
            }
        }
    }
}
