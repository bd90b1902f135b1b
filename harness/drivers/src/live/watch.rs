//! Notices writes to the nodes' Antithesis files, which `epoll` cannot do for regular files.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::Path;

use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

/// An `inotify` instance that watches one directory per node.
pub(super) struct FileWatcher {
    /// `None` if the system's limit on instances has been reached.
    inotify: Option<OwnedFd>,
    /// The node of each watch descriptor.
    watched: BTreeMap<i32, usize>,
    /// The nodes whose directory cannot be watched, and whose file must be polled.
    pub(super) unwatched: BTreeSet<usize>,
}

impl FileWatcher {
    pub(super) fn new() -> FileWatcher {
        FileWatcher {
            inotify: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok(),
            watched: BTreeMap::new(),
            unwatched: BTreeSet::new(),
        }
    }

    /// Returns the descriptor that becomes readable when a watched file is written.
    pub(super) fn fd(&self) -> Option<&OwnedFd> {
        self.inotify.as_ref()
    }

    /// Watches the directory that will contain a node's `file`.
    pub(super) fn watch(&mut self, node: usize, file: &Path) {
        let watch = |(fd, directory)| inotify::add_watch(fd, directory, WatchFlags::MODIFY).ok();
        if let Some(descriptor) = self.fd().zip(file.parent()).and_then(watch) {
            self.watched.insert(descriptor, node);
        } else {
            self.unwatched.insert(node);
        }
    }

    /// Reads one batch of events, and returns the nodes whose files may have been written.
    pub(super) fn take_changed(&self) -> BTreeSet<usize> {
        let mut changed = BTreeSet::new();
        let Some(fd) = self.fd() else {
            return changed;
        };
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut events = inotify::Reader::new(fd, &mut buffer);
        while let Ok(event) = events.next() {
            match self.watched.get(&event.wd()) {
                Some(node) => changed.extend([node]),
                // The event queue has overflowed.
                None => changed.extend(self.watched.values()),
            }
            if events.is_buffer_empty() {
                break;
            }
        }
        changed
    }
}
