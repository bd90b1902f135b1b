//! Sparse files. Servers preallocate their logs, so most of a data directory may be zeros.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rustix::fs::SeekFrom;
use rustix::io::Errno;

/// The length in bytes of the smallest run of zeros that becomes a hole.
const BLOCK_LEN: usize = 64 << 10;

static ZEROS: [u8; BLOCK_LEN] = [0; BLOCK_LEN];

/// Copies the contents of the file `source` to `target`, with holes in place of zeros.
///
/// # Errors
/// Returns an error if a file cannot be read or written.
pub fn copy(source: &Path, target: &Path) -> io::Result<()> {
    let source = File::open(source)?;
    let target = File::create(target)?;
    target.set_len(source.metadata()?.len())?;
    for_each_block(&source, |range, data| {
        target.write_all_at(data, range.start)
    })
}

/// Passes each block of `file` that has a byte other than zero to `visit`, with its offsets.
///
/// # Errors
/// Returns an error if the file cannot be read, or the error of `visit`.
pub fn for_each_block(
    file: &File,
    mut visit: impl FnMut(Range<u64>, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let len = file.metadata()?.len();
    let mut buffer = vec![0; BLOCK_LEN];
    let mut start = 0;
    while start < len {
        // Skip to the next data. Reading the holes of a large memory-mapped database could take
        // hours.
        match rustix::fs::seek(file, SeekFrom::Data(start)) {
            Ok(data) => start = data - data % BLOCK_LEN as u64,
            Err(Errno::NXIO) => break,
            // The file system does not report holes.
            Err(_) => {}
        }

        let end = len.min(start + BLOCK_LEN as u64);
        let block = &mut buffer[..end.saturating_sub(start) as usize];
        file.read_exact_at(block, start)?;
        if *block != ZEROS[..block.len()] {
            visit(start..end, block)?;
        }
        start = end;
    }
    Ok(())
}

/// Frees the disk space of the zeros in the large files below `root`, as far as that is possible.
#[cfg(target_os = "linux")]
pub(crate) fn compact_tree(root: &Path) {
    use std::os::unix::fs::MetadataExt as _;

    /// The number of 512-byte blocks below which a file is not worth reading.
    const MIN_BLOCKS: u64 = 2_048;

    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        let Ok(metadata) = path.symlink_metadata() else {
            continue;
        };
        if metadata.is_dir() {
            let entries = path.read_dir().into_iter().flatten().flatten();
            pending.extend(entries.map(|entry| entry.path()));
        } else if metadata.is_file() && metadata.blocks() >= MIN_BLOCKS {
            // Ignore errors. The file then keeps its disk space, but its contents are unchanged.
            _ = punch_holes(&path);
        }
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn compact_tree(_: &Path) {}

#[cfg(target_os = "linux")]
fn punch_holes(path: &Path) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};

    let file = crate::regular_file::open_with(File::options().read(true).write(true), path)?;
    let original = file.metadata()?;
    let punch = |hole: Range<u64>| {
        if hole.is_empty() {
            return Ok(());
        }
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        fallocate(&file, flags, hole.start, hole.end - hole.start)
    };

    let mut end_of_data = 0;
    for_each_block(&file, |block, _| {
        punch(end_of_data..block.start)?;
        end_of_data = block.end;
        Ok(())
    })?;
    punch(end_of_data..original.len())?;

    // This frees the space that was preallocated beyond the end of the file.
    file.set_len(original.len())?;
    file.set_modified(original.modified()?)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn zeros_take_no_space_and_contents_stay() {
        let directory = tempfile::tempdir().unwrap();
        let original = directory.path().join("wal");
        let copied = directory.path().join("copy");

        let mut contents = vec![0; (8 << 20) + 5];
        for offset in [BLOCK_LEN - 1, 3 << 20, (3 << 20) + BLOCK_LEN] {
            contents[offset] = 1;
        }
        fs::write(&original, &contents).unwrap();

        copy(&original, &copied).unwrap();
        compact_tree(directory.path());
        for path in [original, copied] {
            assert!(fs::read(&path).unwrap() == contents);
            assert!(path.metadata().unwrap().blocks() * 512 < 1 << 20);
        }
    }
}
