use proptest::collection::vec;
use proptest::prelude::{Just, Strategy, any, prop_assert, prop_assert_eq, prop_oneof, proptest};
use swelkie_protocol::Seed;

use super::*;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// A call on files that are identified by their index in [`NAMES`]. Writes create the file.
#[derive(Clone, Debug)]
enum Operation {
    Append(usize, usize),
    /// Writes at an offset, which wraps around at the length of the file.
    Overwrite(usize, usize, usize),
    /// Shortens a file to a length, which wraps around in the same way.
    Truncate(usize, usize),
    Rename(usize, usize),
    Remove(usize),
    Sync(usize),
    SyncDirectory,
}
use Operation::{Append, Overwrite, Remove, Rename, Sync, SyncDirectory, Truncate};

fn operations() -> impl Strategy<Value = Vec<Operation>> {
    let name = || 0..NAMES.len();
    let size = || 1..5000_usize;
    let operation = prop_oneof![
        3 => (name(), size()).prop_map(|(name, size)| Append(name, size)),
        1 => (name(), size(), size()).prop_map(|(name, at, size)| Overwrite(name, at, size)),
        1 => (name(), size()).prop_map(|(name, size)| Truncate(name, size)),
        1 => (name(), name()).prop_map(|(from, to)| Rename(from, to)),
        1 => name().prop_map(Remove),
        1 => name().prop_map(Sync),
        1 => Just(SyncDirectory),
    ];
    vec(operation, 0..25)
}

/// Drives a model, and keeps every state that a program could have seen since the relevant sync.
#[derive(Default)]
struct Machine {
    model: Model,
    entries: Entries,
    /// The trees since the last sync of anything, except for the current one.
    earlier_entries: Vec<Entries>,
    /// The versions of each file since its last sync. No byte is zero.
    versions: BTreeMap<FileId, Vec<Vec<u8>>>,
    writes: u8,
}

impl Machine {
    fn run(operations: &[Operation]) -> Machine {
        let mut machine = Machine::default();
        for operation in operations {
            machine.execute(operation);
        }
        machine
    }

    fn execute(&mut self, operation: &Operation) {
        match *operation {
            Append(name, size) => self.write(name, |length| length, size),
            Overwrite(name, at, size) => self.write(name, |length| at % (length + 1), size),
            Truncate(name, length) => {
                let (id, mut bytes) = self.open(name);
                bytes.truncate(length % (bytes.len() + 1));
                self.model.change(id, Change::Resize(bytes.len() as u64));
                self.versions.entry(id).or_default().push(bytes);
            }
            Rename(from, to) => self.edit(|entries| {
                let entry = entries.remove(Path::new(NAMES[from]));
                entries.extend(entry.map(|entry| (NAMES[to].into(), entry)));
            }),
            Remove(name) => self.edit(|entries| drop(entries.remove(Path::new(NAMES[name])))),
            Sync(name) => {
                let (id, bytes) = self.open(name);
                self.model.sync(id);
                self.versions.insert(id, vec![bytes]);
                self.earlier_entries.clear();
            }
            SyncDirectory => {
                self.model.commit();
                self.earlier_entries.clear();
            }
        }
    }

    fn edit(&mut self, edit: impl FnOnce(&mut Entries)) {
        self.earlier_entries.push(self.entries.clone());
        edit(&mut self.entries);
        self.model
            .set_entries(&[PathBuf::new()], self.entries.clone());
    }

    fn open(&mut self, name: usize) -> (FileId, Vec<u8>) {
        if let Some(id) = file_id(&self.entries, NAMES[name]) {
            return (id, self.versions[&id].last().unwrap().clone());
        }
        let id = self.model.add_file(Contents::default());
        let entry = Entry {
            target: Target::File(id),
            attributes: Attributes::default(),
            times: Times::default(),
        };
        self.edit(|entries| drop(entries.insert(NAMES[name].into(), entry)));
        self.versions.insert(id, vec![Vec::new()]);
        (id, Vec::new())
    }

    fn write(&mut self, name: usize, offset: impl FnOnce(usize) -> usize, size: usize) {
        let (id, mut version) = self.open(name);
        self.writes += 1;
        let offset = offset(version.len());
        let bytes = vec![self.writes; size];
        version.resize(version.len().max(offset + size), 0);
        version[offset..offset + size].copy_from_slice(&bytes);
        self.versions.entry(id).or_default().push(version);
        let offset = offset as u64;
        self.model.change(id, Change::Write { offset, bytes });
    }

    fn lose_power(&mut self, seed: u64) -> Survivors {
        std::mem::take(&mut self.model).lose_power(Unsynced::Random, &mut Seed(seed).rng())
    }
}

fn to_bytes(contents: &Contents) -> Vec<u8> {
    let mut bytes = vec![0; contents.len() as usize];
    for (offset, extent) in contents.extents() {
        bytes[offset as usize..][..extent.len()].copy_from_slice(extent);
    }
    bytes
}

fn file_id(entries: &Entries, name: &str) -> Option<FileId> {
    match entries.get(Path::new(name))?.target {
        Target::File(id) => Some(id),
        _ => None,
    }
}

fn read(survivors: &Survivors, name: &str) -> Option<Vec<u8>> {
    let id = file_id(&survivors.entries, name)?;
    Some(to_bytes(&survivors.files[&id]))
}

/// Returns `true` if `bytes` is `new` up to a sector boundary or beyond the end of `old`, and `old`
/// from there on.
fn is_torn(bytes: &[u8], old: &[u8], new: &[u8]) -> bool {
    let is_torn_at = |end: usize| bytes[..end] == new[..end] && bytes[end..] == old[end..];
    let mut boundaries = (0..old.len().min(new.len())).step_by(SECTOR as usize);
    (bytes.len() >= old.len() && new.starts_with(bytes))
        || (bytes.len() == old.len() && boundaries.any(is_torn_at))
}

/// Returns `true` if each page of `bytes` is that page of one of the `versions`.
fn is_mix_of_pages(bytes: &[u8], versions: &[Vec<u8>]) -> bool {
    const PAGE: usize = writeback::PAGE as usize;

    let is_long_enough = versions.iter().any(|version| version.len() <= bytes.len());
    is_long_enough
        && bytes.chunks(PAGE).enumerate().all(|(index, page)| {
            versions
                .iter()
                .any(|version| version.chunks(PAGE).nth(index) == Some(page))
        })
}

/// Returns the distinct descriptions of what power failures undo after `operations`.
fn outcomes(operations: &[Operation]) -> BTreeSet<String> {
    let undone = |seed| Machine::run(operations).lose_power(seed).undone.join("; ");
    (0..300).map(undone).collect()
}

proptest! {
    /// Synced data survives, appends survive as a prefix, and directory operations are atomic and
    /// ordered.
    #[test]
    fn survivors_existed_since_the_last_sync(operations in operations(), seed in any::<u64>()) {
        let mut machine = Machine::run(&operations);
        let survivors = machine.lose_power(seed);
        let entries = &survivors.entries;
        prop_assert!(*entries == machine.entries || machine.earlier_entries.contains(entries));
        for (id, contents) in &survivors.files {
            let bytes = to_bytes(contents);
            let versions = &machine.versions[id];
            prop_assert!(!bytes.contains(&0));
            let is_torn = versions.windows(2).any(|pair| is_torn(&bytes, &pair[0], &pair[1]));
            prop_assert!(is_mix_of_pages(&bytes, versions) || is_torn);
        }
    }

    #[test]
    fn every_loss_is_described(operations in operations(), seed in any::<u64>()) {
        let mut machine = Machine::run(&operations);
        let has_unsynced = machine.model.has_unsynced();
        let survivors = machine.lose_power(seed);
        let is_intact = |(id, contents)| machine.versions[id].last() == Some(&to_bytes(contents));
        let is_intact =
            survivors.entries == machine.entries && survivors.files.iter().all(is_intact);
        prop_assert!(is_intact || !survivors.undone.is_empty());
        prop_assert!(has_unsynced || survivors.undone.is_empty());
    }

    #[test]
    fn syncing_everything_leaves_nothing_unsynced(mut operations in operations()) {
        operations.extend((0..NAMES.len()).map(Sync));
        prop_assert!(!Machine::run(&operations).model.has_unsynced());
    }

    #[test]
    fn replacing_a_synced_file_is_atomic(calls in 0..=4_usize, seed in any::<u64>()) {
        let replace = [Append(1, 700), Sync(1), Rename(1, 0), SyncDirectory];
        let operations = [&[Append(0, 600), Sync(0)], &replace[..calls]].concat();
        let state = read(&Machine::run(&operations).lose_power(seed), "a").unwrap();
        let is_old = state == [1; 600];
        let is_new = state == [2; 700];
        prop_assert!((is_old && calls < 4) || (is_new && calls > 2));
    }

    #[test]
    fn writes_do_not_overtake_the_journal(seed in any::<u64>()) {
        let operations = [Sync(0), Sync(1), Remove(1), Append(0, 9)];
        let survivors = Machine::run(&operations).lose_power(seed);
        if read(&survivors, "b").is_some() {
            prop_assert_eq!(read(&survivors, "a"), Some(Vec::new()));
        }
    }
}

#[test]
fn appends_survive_as_any_prefix() {
    let expected = [
        "",
        "1 byte written to a was lost",
        "3 bytes written to a were lost",
        "write to a was torn after 1 of 2 bytes; 1 byte written to a was lost",
    ];
    let outcomes = outcomes(&[Sync(0), Append(0, 2), Append(0, 1)]);
    assert_eq!(Vec::from_iter(outcomes), expected);
}

#[test]
fn overwrites_tear_between_sectors() {
    let expected = [
        "",
        "600 bytes written to a were lost",
        "write to a was torn after 412 of 600 bytes",
    ];
    let outcomes = outcomes(&[Append(0, 1000), Sync(0), Overwrite(0, 100, 600)]);
    assert_eq!(Vec::from_iter(outcomes), expected);
}

#[test]
fn only_overwrites_of_different_pages_are_reordered() {
    for (first, second, is_reordered) in [
        (5_000, 0, true),
        (0, 10_000, true),
        (10_000, 0, true),
        (1_000, 0, false),
        (10_000, 10_001, false),
    ] {
        let operations = [
            Append(0, 10_000),
            Sync(0),
            Overwrite(0, first, 1),
            Overwrite(0, second, 1),
        ];
        let keeps_only_second = (0..100).any(|seed| {
            let bytes = read(&Machine::run(&operations).lose_power(seed), "a").unwrap();
            bytes.contains(&3) && !bytes.contains(&2)
        });
        assert_eq!(keeps_only_second, is_reordered, "{first}, {second}");
    }
}

#[test]
fn journal_is_undone_from_the_end() {
    let expected = [
        "",
        "removal of c was undone",
        "rename of b to a was undone; removal of c was undone",
    ];
    let outcomes = outcomes(&[Sync(1), Sync(2), Rename(1, 0), Remove(2)]);
    assert_eq!(Vec::from_iter(outcomes), expected);
}

#[test]
fn rename_does_not_flush_the_file() {
    let outcomes = outcomes(&[Sync(0), Append(1, 1), Rename(1, 0), SyncDirectory]);
    assert_eq!(
        Vec::from_iter(outcomes),
        ["", "1 byte written to a was lost"]
    );
}

#[test]
fn buffer_is_bounded() {
    let operations = [Sync(0), Append(0, MAX_BUFFERED_BYTES), Append(0, 1)];
    assert_eq!(Machine::run(&operations).model.buffered_bytes, 0);
}
