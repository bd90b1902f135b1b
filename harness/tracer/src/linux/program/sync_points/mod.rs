//! Finds the *sync points* of a program: the instructions at which its own code takes or releases a
//! lock, updates an atomic variable, or writes to stdout.
//!
//! A bug that involves no data race shows only if a thread is preempted at such a point (Musuvathi and
//! Qadeer, 2007). A small program has a few dozen, so the
//! [explorer](crate::system::scheduler::sync_stalls) can try them all. The language's runtime has
//! hundreds more, which are left out.
//!
//! This works for executables in Go and Rust that have a symbol table.

mod code;

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::rc::Rc;

use elf::ElfStream;
use elf::abi::STT_FUNC;
use elf::endian::LittleEndian;

use crate::system::kernel::proc;
use crate::system::kernel::sys::Tid;
use code::Side;

/// The executables that a run has inspected, by device and inode. Nodes usually share one.
#[derive(Default)]
pub(crate) struct Executables(BTreeMap<(u64, u64), Option<Executable>>);

/// The addresses in an executable, before it is relocated.
struct Executable {
    entry_point: u64,
    sync_points: Vec<u64>,
}

impl Executables {
    /// Returns the addresses of the sync points in the process of `tid`, in ascending order. Returns
    /// `None` if its executable is unreadable or has none that can be found.
    pub(crate) fn sync_points(&mut self, tid: Tid) -> Option<Rc<[u64]>> {
        let file = File::open(proc::executable_link(tid)).ok()?;
        let metadata = file.metadata().ok()?;
        let cached = self.0.entry((metadata.dev(), metadata.ino()));
        let executable = cached.or_insert_with(|| Executable::read(file)).as_ref()?;

        let entry_point = proc::auxiliary_value(tid, libc::AT_ENTRY)?;
        let shift = entry_point.wrapping_sub(executable.entry_point);
        let points = executable.sync_points.iter();
        Some(points.map(|point| point.wrapping_add(shift)).collect())
    }
}

struct Function {
    /// The demangled name.
    name: String,
    address: u64,
    size: u64,
}

impl Executable {
    fn read(file: File) -> Option<Executable> {
        let mut elf = ElfStream::<LittleEndian, _>::open_stream(file).ok()?;
        let functions = read_functions(&mut elf)?;
        let language = functions.iter().find_map(Language::revealed_by)?;
        let main_crate = functions
            .iter()
            .find_map(|function| crate_of_main(&function.name));

        let mut callees: BTreeMap<u64, Side> = functions
            .iter()
            .filter_map(|function| Some((function.address, language.side(&function.name)?)))
            .collect();
        // Rust calls the functions of other crates through a table, which the loader fills.
        if let Some(&section) = elf.section_header_by_name(".rela.dyn").ok()? {
            for slot in elf.section_data_as_relas(&section).ok()? {
                if let Some(&side) = callees.get(&slot.r_addend.cast_unsigned()) {
                    callees.insert(slot.r_offset, side);
                }
            }
        }

        let header = elf.ehdr;
        let section = *elf.section_header_by_name(".text").ok()??;
        let (text, _) = elf.section_data(&section).ok()?;
        let mut sync_points = Vec::new();
        for function in &functions {
            if language.is_own(&function.name, main_crate)
                && let Some(offset) = function.address.checked_sub(section.sh_addr)
                && let Some(rest) = text.get(offset as usize..)
                && let Some(body) = rest.get(..function.size as usize)
            {
                let found = code::scan(header.e_machine, body, function.address, &callees);
                sync_points.extend(found);
            }
        }
        sync_points.sort_unstable();
        sync_points.dedup();

        (!sync_points.is_empty()).then_some(Executable {
            entry_point: header.e_entry,
            sync_points,
        })
    }
}

/// Returns the functions in the symbol table, or `None` if the executable is stripped.
fn read_functions(elf: &mut ElfStream<LittleEndian, File>) -> Option<Vec<Function>> {
    let (symbols, names) = elf.symbol_table().ok()??;
    let functions = symbols
        .iter()
        .filter(|symbol| symbol.st_symtype() == STT_FUNC)
        .filter_map(|symbol| {
            let name = names.get(symbol.st_name as usize).ok()?;
            Some(Function {
                // The alternate format leaves out hashes. Go's names are not changed.
                name: format!("{:#}", rustc_demangle::demangle(name)),
                address: symbol.st_value,
                size: symbol.st_size,
            })
        });
    Some(functions.collect())
}

/// The top-level directories of Go's standard library that have lock operations.
const GO_LIBRARIES: &[&str] = &[
    "compress", "context", "crypto", "database", "encoding", "expvar", "fmt", "go", "html",
    "image", "internal", "io", "log", "math", "mime", "net", "os", "reflect", "regexp", "runtime",
    "strconv", "strings", "sync", "syscall", "testing", "text", "time", "unique", "vendor", "weak",
];

/// The prefixes of the names of Go's functions that synchronize.
const GO_OPERATIONS: &[&str] = &[
    "sync.(*Mutex).",
    "sync.(*RWMutex).",
    "sync.(*Map).",
    "internal/sync.(*",
    "sync/atomic.",
    "runtime.chansend1",
    "os.(*File).Write",
    "fmt.Print",
    "fmt.Fprint",
];

/// Rust's standard crates, and common ones that synchronize internally.
const RUST_LIBRARIES: &[&str] = &[
    "std",
    "core",
    "alloc",
    "std_detect",
    "anyhow",
    "bytes",
    "crossbeam_channel",
    "crossbeam_deque",
    "crossbeam_epoch",
    "crossbeam_queue",
    "crossbeam_skiplist",
    "crossbeam_utils",
    "futures_channel",
    "futures_core",
    "futures_executor",
    "futures_lite",
    "futures_task",
    "futures_timer",
    "futures_util",
    "lock_api",
    "log",
    "mio",
    "once_cell",
    "parking",
    "parking_lot",
    "parking_lot_core",
    "signal_hook",
    "signal_hook_registry",
    "tokio",
    "tokio_stream",
    "tokio_util",
    "tracing",
    "tracing_appender",
    "tracing_core",
    "tracing_log",
    "tracing_subscriber",
];

/// Parts of the names of Rust's types that synchronize, and their methods that do so. The release
/// of a lock needs no sync point. After a release, safe Rust has to synchronize again before it
/// touches shared data, and the thread can be preempted there instead.
const RUST_TYPES: &[&str] = &["::Mutex", "::RwLock", "::Atomic", "::Stdout", "Sender"];
const RUST_METHODS: &[&str] = &[
    "lock",
    "try_lock",
    "read",
    "write",
    "load",
    "store",
    "swap",
    "fetch_add",
    "compare_exchange",
    "send",
    "write_all",
    "write_fmt",
];

#[derive(Clone, Copy)]
enum Language {
    Go,
    Rust,
}

impl Language {
    /// Returns the program's language if `function` is the part of Go's or Rust's runtime that
    /// calls `main`. Other functions do not reveal the language, because an interpreter may include
    /// a library in Rust.
    fn revealed_by(function: &Function) -> Option<Language> {
        match function.name.as_str() {
            "runtime.main" => Some(Language::Go),
            name if name.starts_with("std::rt::lang_start::") => Some(Language::Rust),
            _ => None,
        }
    }

    /// Returns `false` if the function `name` belongs to the runtime or to a known library. The
    /// `main_crate` of a Rust program is no library, even if it has the name of one.
    fn is_own(self, name: &str, main_crate: Option<&str>) -> bool {
        match self {
            // Functions in C and assembly have no package, or start with an underscore.
            Language::Go => name
                .split_once(['.', '/'])
                .is_some_and(|(root, _)| !root.starts_with('_') && !GO_LIBRARIES.contains(&root)),
            // A release build inlines the closure of a thread into this function.
            Language::Rust if name.contains("::__rust_begin_short_backtrace") => true,
            Language::Rust => rust_path(name).split_once("::").is_some_and(|(root, _)| {
                main_crate == Some(root) || !RUST_LIBRARIES.contains(&root)
            }),
        }
    }

    /// Returns the side on which a call of the function `name` has a sync point, if it has one.
    fn side(self, name: &str) -> Option<Side> {
        let synchronizes = match self {
            // The slow path of an inlined operation needs no sync point, because the atomic
            // instruction before it has one.
            Language::Go if name.ends_with("Slow") => false,
            Language::Go => GO_OPERATIONS.iter().any(|start| name.starts_with(start)),
            Language::Rust if name == "std::io::stdio::_print" => true,
            Language::Rust => {
                let (_, method) = name.rsplit_once("::")?;
                let path = rust_path(name);
                RUST_METHODS.contains(&method) && RUST_TYPES.iter().any(|part| path.contains(part))
            }
        };
        synchronizes.then_some(if name.ends_with("Unlock") {
            Side::After
        } else {
            Side::Before
        })
    }
}

/// Returns the crate of the function `name` if that is the `main` of a Rust program.
fn crate_of_main(name: &str) -> Option<&str> {
    let (root, rest) = name.split_once("::")?;
    (rest == "main").then_some(root)
}

/// Returns the first path in a name, such as `a::B` for `<a::B<c::D> as e::F>::g`.
fn rust_path(name: &str) -> &str {
    let name = name.trim_start_matches(['<', '&']);
    name.split_once(['<', ' ']).map_or(name, |(path, _)| path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_are_not_the_programs_own_code() {
        for (language, name, is_own) in [
            (Language::Go, "main.(*server).send.deferwrap1", true),
            (Language::Go, "gossip/internal/store.(*Set).Add", true),
            (Language::Go, "logstore.Append", true),
            (Language::Go, "log.(*Logger).output", false),
            (Language::Go, "internal/poll.(*fdMutex).rwlock", false),
            (Language::Go, "_ZN6__tsan7ReleaseEm.part.0", false),
            (Language::Rust, "node::main::{{closure}}", true),
            (Language::Rust, "<node::Log as core::ops::Drop>::drop", true),
            (Language::Rust, "<tokio::A<node::B> as node::C>::run", false),
            (Language::Rust, "parking_lot_core::park", false),
            (Language::Rust, "log_server::handle", true),
            (Language::Rust, "log::set_logger", false),
            (Language::Rust, "memcpy", false),
        ] {
            assert_eq!(language.is_own(name, None), is_own, "{name}");
        }
    }

    #[test]
    fn crate_with_main_is_the_programs_own_code() {
        let functions = ["tokio::runtime::main", "log::main"];
        let main_crate = functions.into_iter().find_map(crate_of_main);
        assert!(Language::Rust.is_own("log::append", main_crate));
        assert!(!Language::Rust.is_own("tokio::spawn", main_crate));
    }

    #[test]
    fn both_of_rusts_mangling_schemes_are_understood() {
        for (name, synchronizes) in [
            ("std::sync::poison::mutex::Mutex<T>::lock", true),
            ("<std::sync::poison::mutex::Mutex<a::B>>::lock", true),
            ("<&std::io::stdio::Stdout as std::io::Write>::write", true),
            ("std::sync::poison::mutex::Mutex<T>::new", false),
            ("<a::File<std::sync::Mutex<u8>>>::read", false),
        ] {
            assert_eq!(Language::Rust.side(name).is_some(), synchronizes, "{name}");
        }
    }
}
