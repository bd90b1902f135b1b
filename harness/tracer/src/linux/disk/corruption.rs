//! Damages a file in the data directory of a node that is down.
//!
//! ```text
//!   │ earlier syncs          │ last sync │ unsynced │ preallocated │
//!   │◄── Synced::Required ──►│
//!   │◄──────────────────── data ───────────────────►│
//! ```
//!
//! A program cannot tell damage to its last write from a write that a power failure has torn, so a
//! corruption can be limited to earlier data. A power failure can tear any of the writes that one
//! sync covers, so they all count as the last synced write.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::num::NonZeroU8;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rangemap::RangeSet;
use swelkie_protocol::{
    Corruption, Damage, DamageMode, FileChange, Intact, Rng, Suitability, Synced,
};

use super::contents::Contents;
use super::model::FileId;
use super::{Disk, Inode, tree};

/// The size of the blocks that [`DamageMode::Zero`] erases.
const BLOCK: u64 = 4096;

/// The minimum length of a run of zeros that counts as unused space instead of as part of a record.
/// The recorded writes cannot identify unused space, because programs also preallocate by writing
/// zeros.
const MIN_PADDING: u64 = 32;

/// The maximum number of random offsets that are tried in search of an ASCII digit.
const DIGIT_ATTEMPTS: usize = 16;

/// The parts of a file that the node has changed most recently.
#[derive(Default)]
pub(super) struct RecentWrites {
    /// The changes that were made durable by the latest sync that had any changes.
    last_synced: RangeSet<u64>,
    unsynced: RangeSet<u64>,
    /// The part that the latest call has written.
    last_write: Range<u64>,
    /// The parts that calls have written, and that the latest call has not.
    earlier_writes: RangeSet<u64>,
}

impl RecentWrites {
    /// Records that a call has written `range`.
    pub(super) fn record_write(&mut self, range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        self.record_change(range.clone());

        // Track which write was the last only until the first sync, because only
        // `never_synced_data` needs to know.
        if self.last_synced.is_empty() {
            let previous = std::mem::replace(&mut self.last_write, range.clone());
            if !previous.is_empty() {
                self.earlier_writes.insert(previous);
            }
            self.earlier_writes.remove(range);
        }
    }

    /// Records that `range` has changed at some time since the last sync.
    pub(super) fn record_change(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            self.unsynced.insert(range);
        }
    }

    pub(super) fn record_sync(&mut self) {
        if !self.unsynced.is_empty() {
            self.last_synced = std::mem::take(&mut self.unsynced);
        }
    }

    /// Returns the parts of `contents` that were written earlier than the last synced write.
    fn settled_data(&self, contents: &Contents) -> RangeSet<u64> {
        // If the data of the last synced write has been removed again, return no parts. An earlier
        // record is now the end of the log, and we do not know where that record starts.
        let mut last_write = self.last_synced.iter();
        if last_write.all(|range| data_in(contents, range).is_empty()) {
            return RangeSet::new();
        }

        let recent = &self.last_synced | &self.unsynced;
        let whole = 0..contents.len();
        let earlier = recent.gaps(&whole);
        earlier.flat_map(|gap| data_in(contents, &gap)).collect()
    }

    /// Returns the parts of `contents` that were written earlier than the last write, if the file
    /// was never synced.
    ///
    /// Data that no recorded call has written is left out. Such data may have been synced after
    /// all, because a power failure makes the tracer forget all earlier writes and syncs.
    fn never_synced_data(&self, contents: &Contents) -> RangeSet<u64> {
        if !self.last_synced.is_empty() || data_in(contents, &self.last_write).is_empty() {
            return RangeSet::new();
        }
        let earlier = self.earlier_writes.iter();
        earlier.flat_map(|range| data_in(contents, range)).collect()
    }
}

/// A file that a corruption can damage.
struct Target {
    id: FileId,
    path: PathBuf,
    contents: Contents,
    /// The offsets that qualify, of which there is at least one.
    positions: RangeSet<u64>,
    suitability: Suitability,
}

impl Disk {
    /// Damages one file, or returns the reason why none qualifies.
    pub(crate) fn corrupt(
        &mut self,
        corruption: &Corruption,
        rng: &mut Rng,
    ) -> io::Result<Result<Damage, Intact>> {
        self.record_entries()?;
        let mut files = match self.matching_files(corruption) {
            Ok(files) => files,
            Err(reason) => return Ok(Err(reason)),
        };

        // Give each file the same chance, regardless of its size. Otherwise a small file, such as
        // one that holds a Raft vote, would hardly ever be damaged.
        files.shuffle(rng);
        let target = match self.find_target(corruption, files)? {
            Ok(target) => target,
            Err(reason) => return Ok(Err(reason)),
        };

        let file = tree::open_below(&self.directory, &target.path, tree::open_writable)?;
        let offset = draw_offset(&target.positions, &target.contents, rng);
        let change = damage(&file, &target.contents, corruption, offset, rng)?;

        // Mark the file as synced, so that no later power failure undoes the damage. This is
        // realistic, because the kernel may write a file back at any time.
        self.model.sync(target.id);
        tree::refresh_contents(&file, self.model.durable_mut(target.id))?;
        Ok(Ok(Damage {
            file: target.path.to_string_lossy().into(),
            offset,
            change,
        }))
    }

    /// Returns how well the files suit `corruption`, or the reason why none qualifies. Changes no
    /// file, so the node may be running.
    pub(crate) fn inspect(
        &mut self,
        corruption: &Corruption,
    ) -> io::Result<Result<Suitability, Intact>> {
        let target = match self.matching_files(corruption) {
            Ok(files) => self.find_target(corruption, files)?,
            Err(reason) => Err(reason),
        };
        Ok(target.map(|target| target.suitability))
    }

    /// Returns the files that the glob of `corruption` selects, if there are any.
    fn matching_files(&self, corruption: &Corruption) -> Result<Vec<(FileId, PathBuf)>, Intact> {
        let (matching, others): (Vec<_>, Vec<_>) =
            self.named_files().into_iter().partition(|(_, path)| {
                let glob = corruption.file.as_ref();
                glob.is_none_or(|glob| glob.matches(&path.to_string_lossy()))
            });
        if matching.is_empty() {
            let paths = others.iter().map(|(_, path)| path.to_string_lossy().into());
            return Err(Intact::NoMatch(paths.collect()));
        }
        Ok(matching)
    }

    /// Returns the first of the most suitable `files`, or the reason why none qualifies.
    fn find_target(
        &mut self,
        corruption: &Corruption,
        mut files: Vec<(FileId, PathBuf)>,
    ) -> io::Result<Result<Target, Intact>> {
        // Leave until last the files of the initial data that the node has never written. A
        // database may come with a thousand files that it never reads.
        files.sort_by_key(|(id, path)| self.is_untouched(*id, path));

        let mut fallback = None;
        let mut reason = Intact::NoData;
        for (id, path) in files {
            let file = match tree::open_below(&self.directory, &path, tree::open) {
                // A running node may be in the middle of a call that removes the file.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                result => result?,
            };
            let mut contents = self.model.durable_mut(id).clone();
            for range in tree::refresh_contents(&file, &mut contents)? {
                self.recent.entry(id).or_default().record_change(range);
            }

            let mut positions = positions(corruption, &contents);
            if positions.is_empty() {
                continue;
            }

            let mut suitability = Suitability::Full;
            if corruption.synced != Synced::Ignored {
                reason = match corruption.synced {
                    Synced::Preferred => Intact::OnlyLastWrites,
                    _ => Intact::NotSynced,
                };
                let Some(recent) = self.recent.get(&id) else {
                    continue;
                };

                // Do not fall back on never-synced data if the file can change through a mapping,
                // because we cannot tell which write to it was the last.
                let is_tracked = !self.untracked.contains(&Inode::of(&file.metadata()?));
                let mut allowed = recent.settled_data(&contents);
                if allowed.is_empty() && corruption.synced == Synced::Preferred && is_tracked {
                    suitability = Suitability::NeverSynced;
                    allowed = recent.never_synced_data(&contents);
                }
                positions = &positions & &allowed;
            }
            if positions.is_empty() {
                continue;
            }

            let target = Target {
                id,
                path,
                contents,
                positions,
                suitability,
            };
            if suitability == Suitability::Full {
                return Ok(Ok(target));
            }
            fallback.get_or_insert(target);
        }
        Ok(fallback.ok_or(reason))
    }

    /// Returns `true` if the file is a part of the initial data, and has never been written.
    fn is_untouched(&self, id: FileId, path: &Path) -> bool {
        self.initial_files.contains(path) && !self.recent.contains_key(&id)
    }

    /// Returns the paths of the files of the initial data that have never been written.
    pub(super) fn untouched_files(&self) -> BTreeSet<PathBuf> {
        let files = self.named_files().into_iter();
        files
            .filter(|(id, path)| self.is_untouched(*id, path))
            .map(|(_, path)| path)
            .collect()
    }
}

/// Returns the parts of `range` that are not padding. Each begins and ends with a nonzero byte.
fn data_in(contents: &Contents, range: &Range<u64>) -> Vec<Range<u64>> {
    let mut parts: Vec<Range<u64>> = Vec::new();
    for offset in contents.nonzero_offsets(range.clone()) {
        match parts.last_mut() {
            Some(last) if offset - last.end < MIN_PADDING => last.end = offset + 1,
            _ => parts.push(offset..offset + 1),
        }
    }
    parts
}

/// Returns the offsets at which `corruption` may change `contents`, whether or not they are synced.
fn positions(corruption: &Corruption, contents: &Contents) -> RangeSet<u64> {
    let data = data_in(contents, &(0..contents.len()));
    let offset = match corruption.offset {
        None => return data.into_iter().collect(),
        Some(offset @ 0..) => Some(offset.cast_unsigned()),
        Some(offset) => data
            .last()
            .and_then(|last| last.end.checked_add_signed(offset)),
    };

    let has_effect = |&offset: &u64| match corruption.mode {
        DamageMode::Flip | DamageMode::Truncate => offset < contents.len(),
        DamageMode::Zero => {
            offset < contents.len() && !data_in(contents, &block_of(offset, contents)).is_empty()
        }
    };
    let offset = offset.filter(has_effect);
    offset.map(|at| at..at + 1).into_iter().collect()
}

fn block_of(offset: u64, contents: &Contents) -> Range<u64> {
    let start = offset - offset % BLOCK;
    start..contents.len().min(start + BLOCK)
}

/// Chooses a random offset from `positions`, which must not be empty.
///
/// A uniform choice would mostly hit records that nobody needs anymore, or syntax that any parser
/// rejects. Half of the time, the choice is therefore limited to the last 4,096 positions.
/// Independently of that, it favors ASCII digits half of the time.
fn draw_offset(positions: &RangeSet<u64>, contents: &Contents, rng: &mut Rng) -> u64 {
    let count: u64 = positions.iter().map(|range| range.end - range.start).sum();
    let window = if rng.random() {
        count.min(BLOCK)
    } else {
        count
    };
    let attempts = if rng.random() { DIGIT_ATTEMPTS } else { 1 };

    let mut offset = 0;
    for _ in 0..attempts {
        let index = rng.random_range(count - window..count);
        let mut all = positions.iter().flat_map(Range::clone);
        offset = all
            .nth(index as usize)
            .expect("the index is below the count");
        if contents.read(offset..offset + 1)[0].is_ascii_digit() {
            break;
        }
    }
    offset
}

/// Changes `file`, which has these `contents`, at `offset`.
fn damage(
    file: &File,
    contents: &Contents,
    corruption: &Corruption,
    offset: u64,
    rng: &mut Rng,
) -> io::Result<FileChange> {
    match corruption.mode {
        DamageMode::Flip => {
            // Flip the lowest bit half of the time. A digit then remains a digit, and a length
            // remains plausible, so the damage is harder to detect.
            let bit = if rng.random() {
                0
            } else {
                rng.random_range(1..8)
            };
            let from = contents.read(offset..offset + 1)[0];
            let to = from ^ corruption.bits.map_or(1 << bit, NonZeroU8::get);
            file.write_all_at(&[to], offset)?;
            Ok(FileChange::Flip { from, to })
        }
        DamageMode::Truncate => {
            file.set_len(offset)?;
            let bytes = contents.len() - offset;
            Ok(FileChange::Truncate { bytes })
        }
        DamageMode::Zero => {
            let Range { start, end } = block_of(offset, contents);
            let bytes = end - start;
            file.write_all_at(&vec![0; bytes as usize], start)?;
            Ok(FileChange::Zero { start, bytes })
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use swelkie_protocol::{FileGlob, Seed, Unsynced};
    use tempfile::TempDir;

    use super::*;

    /// A disk whose initial data is the file `base`, and on which the node has created `log`.
    struct Fixture {
        directory: TempDir,
        disk: Disk,
        log: File,
    }

    impl Fixture {
        fn new() -> Fixture {
            let directory = tempfile::tempdir().unwrap();
            fs::write(directory.path().join("base"), "initial").unwrap();
            let mut disk = Disk::new(directory.path().to_owned()).unwrap();

            let path = directory.path().join("log");
            fs::write(&path, "").unwrap();
            disk.record_entries().unwrap();
            Fixture {
                log: tree::open_writable(&path).unwrap(),
                disk,
                directory,
            }
        }

        fn write(&mut self, offset: u64, bytes: &[u8]) {
            self.log.write_all_at(bytes, offset).unwrap();
            let range = offset..offset + bytes.len() as u64;
            self.disk.record_write(&self.log, range).unwrap();
        }

        fn sync(&mut self) {
            self.disk.record_sync(Some(&self.log)).unwrap();
        }

        fn corrupt(&mut self, corruption: &Corruption, seed: u64) -> Result<Damage, Intact> {
            let rng = &mut Seed(seed).rng();
            self.disk.corrupt(corruption, rng).unwrap()
        }

        fn contents(&self) -> Vec<u8> {
            fs::read(self.directory.path().join("log")).unwrap()
        }
    }

    fn synced() -> Corruption {
        Corruption {
            synced: Synced::Required,
            ..Corruption::default()
        }
    }

    /// Returns the offsets that many seeds damage in the log that `prepare` writes.
    fn damaged_offsets(corruption: &Corruption, prepare: fn(&mut Fixture)) -> Vec<u64> {
        let mut offsets = BTreeSet::new();
        for seed in 0..100 {
            let mut fixture = Fixture::new();
            prepare(&mut fixture);
            let mut expected = fixture.contents();
            let Ok(damage) = fixture.corrupt(corruption, seed) else {
                continue;
            };

            let FileChange::Flip { from, to } = damage.change else {
                panic!("{damage}");
            };
            assert_eq!(damage.file, "log");
            assert_eq!(expected[damage.offset as usize], from);
            assert_ne!(from, to);
            expected[damage.offset as usize] = to;
            assert_eq!(fixture.contents(), expected);
            offsets.insert(damage.offset);
        }
        Vec::from_iter(offsets)
    }

    /// Writes a preallocated log. Its last sync covers two writes, of which one begins with a zero.
    fn write_log(fixture: &mut Fixture) {
        fixture.write(0, &[0; 10_000]);
        fixture.sync();
        fixture.write(0, b"a\0b");
        fixture.sync();
        fixture.write(3, b"\0c");
        fixture.write(5, b"d");
        fixture.sync();
        fixture.sync();
        fixture.write(6, b"e");
    }

    #[test]
    fn damage_spares_preallocated_space_and_initial_data() {
        let offsets = damaged_offsets(&Corruption::default(), write_log);
        assert_eq!(offsets, Vec::from_iter(0..7));
    }

    #[test]
    fn synced_damage_precedes_all_writes_of_the_last_sync() {
        assert_eq!(damaged_offsets(&synced(), write_log), [0, 1, 2]);
    }

    fn preferred() -> Corruption {
        Corruption {
            synced: Synced::Preferred,
            ..Corruption::default()
        }
    }

    #[test]
    fn file_that_was_never_synced_is_damaged_before_its_last_write() {
        fn append(fixture: &mut Fixture) {
            for (offset, bytes) in [(0, b"ab"), (2, b"cd"), (4, b"ef")] {
                fixture.write(offset, bytes);
            }
        }
        assert_eq!(damaged_offsets(&preferred(), append), [0, 1, 2, 3]);

        let mut fixture = Fixture::new();
        append(&mut fixture);
        assert_eq!(fixture.corrupt(&synced(), 1), Err(Intact::NotSynced));
        let finding = fixture.disk.inspect(&preferred()).unwrap();
        assert_eq!(finding, Ok(Suitability::NeverSynced));
        assert_eq!(fixture.contents(), b"abcdef");
    }

    #[test]
    fn synced_data_is_preferred_to_a_file_that_was_never_synced() {
        let offsets = damaged_offsets(&preferred(), |fixture| {
            write_log(fixture);
            let path = fixture.directory.path().join("base");
            let other = tree::open_writable(&path).unwrap();
            for offset in 0..3 {
                other.write_all_at(b"x", offset).unwrap();
                let range = offset..offset + 1;
                fixture.disk.record_write(&other, range).unwrap();
            }
        });
        assert_eq!(offsets, [0, 1, 2]);
    }

    #[test]
    fn fallback_spares_what_may_be_the_last_record() {
        let histories: [fn(&mut Fixture); 4] = [
            // Only the first record has been synced.
            |fixture| {
                fixture.write(0, b"a");
                fixture.sync();
                fixture.write(1, b"b");
                fixture.write(2, b"c");
            },
            // The only record has been replaced.
            |fixture| {
                fixture.write(0, b"a");
                fixture.write(0, b"b");
            },
            // The last record has been removed.
            |fixture| {
                fixture.write(0, b"a");
                fixture.write(1, b"b");
                fixture.log.set_len(1).unwrap();
            },
            // The order of the stores to a mapping is unknown.
            |fixture| {
                fixture.write(0, b"a");
                fixture.write(1, b"b");
                let metadata = fixture.log.metadata().unwrap();
                fixture.disk.record_untracked(&metadata);
            },
        ];
        for (index, prepare) in histories.into_iter().enumerate() {
            let mut fixture = Fixture::new();
            prepare(&mut fixture);
            let result = fixture.corrupt(&preferred(), 1);
            assert_eq!(result, Err(Intact::OnlyLastWrites), "{index}");
        }
    }

    #[test]
    fn stores_to_a_mapping_count_as_writes() {
        let offsets = damaged_offsets(&synced(), |fixture| {
            fixture.log.set_len(1 << 20).unwrap();
            let metadata = fixture.log.metadata().unwrap();
            fixture.disk.record_untracked(&metadata);
            for (offset, bytes) in [(0, b"ab"), (2, b"cd")] {
                fixture.log.write_all_at(bytes, offset).unwrap();
                fixture.sync();
            }
            fixture.log.write_all_at(b"ef", 4).unwrap();
        });
        assert_eq!(offsets, [0, 1]);
    }

    #[test]
    fn end_of_a_log_that_was_cut_back_is_spared() {
        let mut fixture = Fixture::new();
        write_log(&mut fixture);
        fixture.log.set_len(3).unwrap();
        fixture.disk.record_resize(&fixture.log.metadata().unwrap());
        assert_eq!(fixture.corrupt(&synced(), 1), Err(Intact::NotSynced));
    }

    #[test]
    fn schedule_chooses_mode_file_and_position() {
        let at = |mode, offset| {
            let mut fixture = Fixture::new();
            fixture.write(0, &[b'x'; 5000]);
            fixture.log.set_len(10_000).unwrap();
            let corruption = Corruption {
                mode,
                file: Some(FileGlob::exact("log")),
                offset: Some(offset),
                bits: NonZeroU8::new(0x20),
                synced: Synced::Ignored,
            };
            let result = fixture.corrupt(&corruption, 1);
            result.map(|damage| (damage.to_string(), fixture.contents()))
        };

        let (text, contents) = at(DamageMode::Flip, -1).unwrap();
        assert_eq!(text, "byte 4999 of log was flipped from 0x78 to 0x58");
        assert_eq!(contents[4998..5001], *b"xX\0");

        let (text, contents) = at(DamageMode::Truncate, 10).unwrap();
        assert_eq!(text, "the length of log was cut from 10000 to 10");
        assert_eq!(contents, [b'x'; 10]);

        let (text, contents) = at(DamageMode::Zero, 10).unwrap();
        assert_eq!(text, "bytes 0 to 4095 of log were zeroed");
        assert_eq!(contents[4095..4097], *b"\0x");

        assert_eq!(at(DamageMode::Zero, 9000), Err(Intact::NoData));
        assert_eq!(at(DamageMode::Flip, 10_000), Err(Intact::NoData));
        assert_eq!(at(DamageMode::Flip, -5001), Err(Intact::NoData));
    }

    #[test]
    fn glob_can_select_initial_data_or_nothing() {
        let in_file = |glob: &str| Corruption {
            file: Some(glob.to_owned().try_into().unwrap()),
            ..Corruption::default()
        };
        let mut fixture = Fixture::new();
        assert_eq!(fixture.corrupt(&in_file("b*"), 1).unwrap().file, "base");

        let reason = fixture.corrupt(&in_file("*.wal"), 1).unwrap_err();
        assert_eq!(reason.to_string(), "no file matches; it has base and log");
    }

    #[test]
    fn damage_survives_a_power_failure() {
        let mut fixture = Fixture::new();
        write_log(&mut fixture);
        fixture.corrupt(&Corruption::default(), 1).unwrap();
        let damaged = fixture.contents();

        let directory = fixture.directory.path();
        fs::remove_dir_all(directory).unwrap();
        fs::create_dir(directory).unwrap();
        fixture
            .disk
            .lose_power(Unsynced::Random, &mut Seed(1).rng())
            .unwrap();
        assert_eq!(fs::read(directory.join("log")).unwrap(), damaged);
    }
}
