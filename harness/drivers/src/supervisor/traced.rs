//! The world of traced programs: the same in each run.
//!
//! They have process numbers of their own, and find the run's directory in a place that does not
//! depend on the run: in a file system that nobody else sees. Where the system forbids either, they do
//! without.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::channel::Channel;
use super::message::{Life, ProcessEvent, Spawn, SupervisorRequest};
use crate::platform;

/// Where programs find the run's directory. What is there otherwise, programs share in memory: it
/// would be left over from earlier ones.
const PLACE: &str = "/dev/shm";
/// Where they keep what they need for a while: a compiler's cache would make the second run another one.
const TEMPORARY: &str = "/dev/shm/tmp";

pub(super) struct Traced {
    /// The run's directory, if it is to be found at [`PLACE`].
    shown: Option<PathBuf>,
}

impl Traced {
    /// Prepares the world, if this process is `apart` from all others.
    pub(super) fn begin(run: PathBuf, apart: bool) -> Traced {
        let shown = apart && platform::show_own_processes().is_ok() && show(&run).is_ok();
        Traced {
            shown: shown.then_some(run),
        }
    }

    /// Names the directories of the run as its programs know them.
    pub(super) fn translate(&self, spawn: &mut Spawn) {
        let Some(run) = &self.shown else { return };
        let translated = |path: &Path| {
            let rest = path.strip_prefix(run).ok()?;
            Some(Path::new(PLACE).join(rest))
        };
        if let Some(path) = translated(&spawn.cwd) {
            spawn.cwd = path;
        }
        for (_, value) in &mut spawn.env {
            if let Some(path) = translated(Path::new(value)) {
                *value = path.into_os_string();
            }
        }
        spawn.env.insert(0, ("TMPDIR".into(), TEMPORARY.into()));
    }

    /// Lets a program wait for its tracer, who is told by the new process itself.
    pub(super) fn gate(
        &self,
        command: &mut Command,
        life: Life,
        socket: BorrowedFd,
    ) -> io::Result<()> {
        let mut channel: Channel<ProcessEvent, SupervisorRequest> =
            Channel::new(socket.try_clone_to_owned()?)?;
        swelkie_tracer::gate(command, move |handle: OwnedFd| {
            let pid = std::process::id().cast_signed();
            channel.send(&ProcessEvent::Spawned { life, pid }, vec![handle])
        });
        Ok(())
    }
}

fn show(run: &Path) -> io::Result<()> {
    platform::mount(OsStr::new("tmpfs"), Path::new(PLACE))?;
    fs::create_dir(TEMPORARY)?;
    for entry in fs::read_dir(run)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            let place = Path::new(PLACE).join(entry.file_name());
            fs::create_dir(&place)?;
            platform::bind(&entry.path(), &place)?;
        }
    }
    // Without it there is more to see of other runs, and no less to do.
    let _ = hide_java();
    Ok(())
}

/// Each Java machine tells how it is in a file that is named after its process number, and looks at those of
/// all others: of other runs, too, whose process numbers are the same.
fn hide_java() -> io::Result<()> {
    let own = Path::new(PLACE).join("java");
    fs::create_dir(&own)?;
    fs::set_permissions(&own, Permissions::from_mode(0o755))?;
    let user = platform::user_name().ok_or(io::ErrorKind::NotFound)?;
    let place = Path::new("/tmp").join(format!("hsperfdata_{user}"));
    fs::create_dir_all(&place)?;
    platform::bind(&own, &place)
}
