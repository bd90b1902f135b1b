//! The resource limits of a process, which start with the same values on every host.
//!
//! Hard limits differ between hosts, and only root can raise them. The tracer therefore keeps the
//! limits that a program sees, and passes only the soft ones on to the kernel.

use std::fmt::Write as _;

use rustix::io::{Errno, Result};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::system::calls::call::field;

const UNLIMITED: u64 = u64::MAX;
/// The highest limit of open files, which is the default of `fs.nr_open`.
const MAX_OPEN_FILES: u64 = 1 << 20;

/// A kind of resource.
struct Kind {
    resource: Resource,
    /// The name and the unit in `/proc/self/limits`.
    name: &'static str,
    unit: &'static str,
    initial: Limit,
}

/// All resources, in the order of their `RLIMIT_*` numbers. The limit of open files is the kernel's
/// default hard limit, so that every host can provide it.
const KINDS: [Kind; 16] = {
    const fn kind(
        resource: Resource,
        name: &'static str,
        unit: &'static str,
        soft: u64,
        hard: u64,
    ) -> Kind {
        let initial = Limit { soft, hard };
        Kind {
            resource,
            name,
            unit,
            initial,
        }
    }
    const fn unlimited(resource: Resource, name: &'static str, unit: &'static str) -> Kind {
        kind(resource, name, unit, UNLIMITED, UNLIMITED)
    }
    [
        unlimited(Resource::Cpu, "cpu time", "seconds"),
        unlimited(Resource::Fsize, "file size", "bytes"),
        unlimited(Resource::Data, "data size", "bytes"),
        kind(Resource::Stack, "stack size", "bytes", 8 << 20, UNLIMITED),
        kind(Resource::Core, "core file size", "bytes", 0, UNLIMITED),
        unlimited(Resource::Rss, "resident set", "bytes"),
        unlimited(Resource::Nproc, "processes", "processes"),
        kind(Resource::Nofile, "open files", "files", 4_096, 4_096),
        kind(
            Resource::Memlock,
            "locked memory",
            "bytes",
            8 << 20,
            8 << 20,
        ),
        unlimited(Resource::As, "address space", "bytes"),
        unlimited(Resource::Locks, "file locks", "locks"),
        unlimited(Resource::Sigpending, "pending signals", "signals"),
        kind(
            Resource::Msgqueue,
            "msgqueue size",
            "bytes",
            819_200,
            819_200,
        ),
        kind(Resource::Nice, "nice priority", "", 0, 0),
        kind(Resource::Rtprio, "realtime priority", "", 0, 0),
        unlimited(Resource::Rttime, "realtime timeout", "us"),
    ]
};

/// The resources that a process can run out of by itself, regardless of what the user's other
/// processes do.
const PER_PROCESS: [Resource; 6] = [
    Resource::Cpu,
    Resource::Fsize,
    Resource::Data,
    Resource::Stack,
    Resource::Nofile,
    Resource::As,
];

/// The contents of a `struct rlimit`.
#[derive(Clone, Copy)]
pub(crate) struct Limit {
    soft: u64,
    hard: u64,
}

impl Limit {
    pub(crate) fn from_bytes(bytes: [u8; 16]) -> Limit {
        Limit {
            soft: u64::from_ne_bytes(field(&bytes, 0)),
            hard: u64::from_ne_bytes(field(&bytes, 8)),
        }
    }

    pub(crate) fn to_bytes(self) -> Vec<u8> {
        [self.soft.to_ne_bytes(), self.hard.to_ne_bytes()].concat()
    }

    /// Returns the closest limit of `resource` that the host allows. A tracee has the tracer's hard
    /// limits, because it never changes them.
    fn on_host(self, resource: Resource) -> Limit {
        let hard = getrlimit(resource).maximum.unwrap_or(UNLIMITED);
        let soft = self.soft.min(hard);
        Limit { soft, hard }
    }
}

/// The limits that a process sees, by `RLIMIT_*` number.
#[derive(Clone, Copy)]
pub(crate) struct Limits([Limit; KINDS.len()]);

impl Limits {
    pub(crate) fn initial() -> Limits {
        Limits(KINDS.map(|kind| kind.initial))
    }

    /// Returns `EINVAL` if there is no such resource.
    pub(crate) fn get(&self, number: usize) -> Result<Limit> {
        self.0.get(number).copied().ok_or(Errno::INVAL)
    }

    /// Changes a limit, and returns the one that the kernel should enforce. Unlike Linux, this lets
    /// any user raise a hard limit. Some initial hard limits are lower than those of most hosts, so
    /// a program may ask for a value that it would get natively.
    pub(crate) fn set(&mut self, number: usize, limit: Limit) -> Result<Limit> {
        let resource = KINDS.get(number).ok_or(Errno::INVAL)?.resource;
        if limit.soft > limit.hard {
            return Err(Errno::INVAL);
        }
        if resource == Resource::Nofile && limit.hard > MAX_OPEN_FILES {
            return Err(Errno::PERM);
        }
        self.0[number] = limit;
        Ok(limit.on_host(resource))
    }

    /// Returns the contents of `/proc/self/limits`.
    pub(crate) fn describe(&self) -> String {
        let mut text = format!(
            "{:25} {:20} {:20} {:10}\n",
            "Limit", "Soft Limit", "Hard Limit", "Units"
        );
        for (Kind { name, unit, .. }, limit) in KINDS.iter().zip(self.0) {
            let [soft, hard] = [limit.soft, limit.hard].map(|value| match value {
                UNLIMITED => "unlimited".to_owned(),
                _ => value.to_string(),
            });
            _ = writeln!(text, "Max {name:21} {soft:20} {hard:20} {unit:10}");
        }
        text
    }
}

/// Returns the names of the per-process resources for which the host's hard limit is below the
/// limit that programs see. A program can run out of such a resource unexpectedly.
#[must_use]
pub fn lacking_resources() -> Vec<&'static str> {
    KINDS
        .iter()
        .filter(|kind| PER_PROCESS.contains(&kind.resource))
        .filter(|kind| kind.initial.on_host(kind.resource).soft < kind.initial.soft)
        .map(|kind| kind.name)
        .collect()
}

/// Makes the kernel enforce the [initial](Limits::initial) limits for the calling process, as far as
/// the host allows.
pub(crate) fn enforce_initial() -> Result<()> {
    for kind in &KINDS {
        let Limit { soft, hard } = kind.initial.on_host(kind.resource);
        let limit = Rlimit {
            current: Some(soft),
            maximum: Some(hard),
        };
        setrlimit(kind.resource, limit)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_have_the_names_and_the_order_of_linux() {
        let names = |text: &str| -> Vec<String> {
            text.lines().map(|line| line[..25].to_owned()).collect()
        };
        let real = std::fs::read_to_string("/proc/self/limits").unwrap();
        assert_eq!(names(&Limits::initial().describe()), names(&real));

        for (number, kind) in KINDS.iter().enumerate() {
            assert_eq!(kind.resource as usize, number);
        }
    }
}
