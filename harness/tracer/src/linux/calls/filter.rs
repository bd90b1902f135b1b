//! The seccomp filter that decides which system calls stop for the tracer, according to their
//! [rows](row) in the table of system calls. All other calls run at full speed.
//!
//! Calls of another ABI, such as i386 or x32, raise SIGSYS instead of executing. Their numbers have
//! other meanings, so the tracer must not take them for native calls.
//!
//! The filter is a binary search over the call number. Whenever a process installs a filter, the
//! kernel compiles it, and evaluates it for every number to find the calls that are always allowed.
//! With a linear list of comparisons, that would take longer than loading a small program.

use std::mem::offset_of;
use std::sync::LazyLock;

use libc::{BPF_ABS, BPF_ALU, BPF_AND, BPF_JA, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET, BPF_W};
use libc::{seccomp_data, sock_filter};

use crate::system::arch::{AUDIT_ARCH, FIRST_FOREIGN_NUMBER};
use crate::system::calls::row::{self, Uses};
use crate::system::kernel::sys::{self, Tid};

const ALLOW: sock_filter = instruction(BPF_RET, libc::SECCOMP_RET_ALLOW);
const TRACE: sock_filter = instruction(BPF_RET, libc::SECCOMP_RET_TRACE);
const TRAP: sock_filter = instruction(BPF_RET, libc::SECCOMP_RET_TRAP | TRAP_DATA as u32);
/// An arbitrary `si_errno` that distinguishes a SIGSYS of this filter from one that a program's own
/// filter raises.
const TRAP_DATA: u16 = 0x5357;

/// The treatment of a call number.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rule {
    /// The thread stops if the arguments of the call match this selection.
    Trace(Uses),
    /// Every use raises SIGSYS.
    Trap,
}

/// Consecutive call numbers with the same rule. They end where the next interval starts.
#[derive(Clone, Copy)]
struct Interval {
    start: u32,
    rule: Rule,
}

/// Divides all call numbers into intervals, in ascending order.
fn intervals() -> Vec<Interval> {
    let mut intervals: Vec<Interval> = row::numbers()
        .map(|number| {
            let row = row::lookup(number);
            let uses = if row.is_query() { Uses::None } else { row.uses };
            Interval {
                start: number as u32,
                rule: Rule::Trace(uses),
            }
        })
        .collect();
    intervals.dedup_by_key(|interval| interval.rule);
    intervals.extend(FIRST_FOREIGN_NUMBER.map(|start| Interval {
        start,
        rule: Rule::Trap,
    }));
    intervals
}

/// Returns the filter as a classic BPF program. See seccomp(2).
pub(crate) fn program() -> &'static [sock_filter] {
    static PROGRAM: LazyLock<Vec<sock_filter>> = LazyLock::new(compile);
    &PROGRAM
}

/// Returns an additional filter, which sends the [queries](row::Row::is_query) to the tracer. It need not
/// check the architecture, because [`program`] already traps all foreign calls.
pub(crate) fn query_program() -> Vec<sock_filter> {
    let numbers: Vec<u32> = row::numbers()
        .filter(|&number| row::lookup(number).is_query())
        .map(|number| number as u32)
        .collect();
    let mut program = vec![load(offset_of!(seccomp_data, nr))];
    program.extend(trace_if_one_of(&numbers));
    program
}

/// Returns `true` if the filter has raised the SIGSYS at which a thread is stopped.
pub(crate) fn has_trapped(tid: Tid) -> bool {
    sys::signal_info(tid).is_some_and(|info| info.si_errno == i32::from(TRAP_DATA))
}

fn compile() -> Vec<sock_filter> {
    let mut program = vec![
        load(offset_of!(seccomp_data, arch)),
        skip_if(BPF_JEQ, AUDIT_ARCH, 1),
        TRAP,
        load(offset_of!(seccomp_data, nr)),
    ];
    program.extend(compile_search(&intervals()));
    program
}

/// Returns code that applies the rule of the interval that contains the loaded call number.
fn compile_search(intervals: &[Interval]) -> Vec<sock_filter> {
    if let [interval] = intervals {
        return compile_rule(interval.rule);
    }

    let (lower, upper) = intervals.split_at(intervals.len() / 2);
    let lower_code = compile_search(lower);

    let boundary = upper[0].start;
    let mut code = if lower_code.len() <= u8::MAX.into() {
        vec![skip_if(BPF_JGE, boundary, lower_code.len())]
    } else {
        // A conditional jump can skip at most 255 instructions, so add an unconditional one.
        let skip_if_lower = sock_filter {
            jf: 1,
            ..instruction(BPF_JMP | BPF_JGE, boundary)
        };
        let skip_lower_code = instruction(BPF_JMP | BPF_JA, lower_code.len() as u32);
        vec![skip_if_lower, skip_lower_code]
    };
    code.extend(lower_code);
    code.extend(compile_search(upper));
    code
}

fn compile_rule(rule: Rule) -> Vec<sock_filter> {
    match rule {
        Rule::Trap => vec![TRAP],
        Rule::Trace(Uses::None) => vec![ALLOW],
        Rule::Trace(Uses::All) => vec![TRACE],
        Rule::Trace(Uses::IfArgument {
            index,
            mask,
            values,
        }) => {
            // The arguments are little-endian, so the low half comes first.
            let offset = offset_of!(seccomp_data, args) + index * size_of::<u64>();
            let mut code = vec![load(offset), instruction(BPF_ALU | BPF_AND, mask)];
            code.extend(trace_if_one_of(values));
            code
        }
    }
}

/// Returns code that traces the call if the loaded word is one of `values`.
fn trace_if_one_of(values: &[u32]) -> Vec<sock_filter> {
    let mut code = Vec::new();
    // A match skips the remaining comparisons and `ALLOW`.
    for (position, &value) in values.iter().enumerate() {
        code.push(skip_if(BPF_JEQ, value, values.len() - position));
    }
    code.extend([ALLOW, TRACE]);
    code
}

const fn instruction(code: u32, operand: u32) -> sock_filter {
    sock_filter {
        code: code as u16,
        jt: 0,
        jf: 0,
        k: operand,
    }
}

/// Loads the word at `offset` in `struct seccomp_data`.
fn load(offset: usize) -> sock_filter {
    instruction(BPF_LD | BPF_W | BPF_ABS, offset as u32)
}

/// Skips `count` instructions if the comparison of the loaded word with `value` is true.
fn skip_if(comparison: u32, value: u32, count: usize) -> sock_filter {
    sock_filter {
        jt: count
            .try_into()
            .expect("a jump skips at most 255 instructions"),
        ..instruction(BPF_JMP | comparison, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::calls;
    use crate::system::calls::row::Syscall;

    const AUDIT_ARCH_I386: u32 = 0x4000_0003;

    /// Interprets `program` for one call. Returns the instruction that ends it.
    fn evaluate(
        program: &[sock_filter],
        arch: u32,
        number: u32,
        arguments: [u64; 6],
    ) -> sock_filter {
        // The 32-bit words of `struct seccomp_data`, with an instruction pointer of zero.
        let mut data = vec![number, arch, 0, 0];
        for argument in arguments {
            data.extend([argument as u32, (argument >> 32) as u32]);
        }

        let mut loaded = 0;
        let mut position = 0;
        loop {
            let current = program[position];
            let is_taken = match u32::from(current.code) {
                BPF_RET => return current,
                code if code == BPF_LD | BPF_W | BPF_ABS => {
                    loaded = data[current.k as usize / 4];
                    false
                }
                code if code == BPF_ALU | BPF_AND => {
                    loaded &= current.k;
                    false
                }
                code if code == BPF_JMP | BPF_JA => {
                    position += current.k as usize;
                    false
                }
                code if code == BPF_JMP | BPF_JEQ => loaded == current.k,
                code if code == BPF_JMP | BPF_JGE => loaded >= current.k,
                code => panic!("unexpected opcode {code:#x}"),
            };
            position += 1 + usize::from(if is_taken { current.jt } else { current.jf });
        }
    }

    /// The specification of the filter for native calls, as a linear search.
    fn should_trace(number: u32, arguments: [u64; 6]) -> bool {
        let Some(call) = row::identify(number.into()) else {
            return true;
        };
        match call {
            Syscall::rt_sigaction => arguments[0] as i32 == libc::SIGSEGV,
            Syscall::ioctl => calls::IOCTL_REQUESTS.contains(&(arguments[1] as u32)),
            Syscall::mmap => {
                let flags = arguments[3] as i32;
                flags & libc::MAP_SHARED != 0 && flags & libc::MAP_ANONYMOUS == 0
            }
            Syscall::close | Syscall::close_range => arguments[0] as u32 <= 2,
            Syscall::dup2 | Syscall::dup3 => arguments[1] as u32 <= 2,
            _ => {
                let row = row::lookup(number.into());
                row.uses == Uses::All && !row.is_query()
            }
        }
    }

    #[test]
    fn agrees_with_linear_search_for_every_call() {
        let mut argument_lists = vec![[0; 6]];
        let anonymous = (libc::MAP_SHARED | libc::MAP_ANONYMOUS) as u32;
        let values = [1, 2, 3, libc::SIGSEGV as u32, anonymous];
        for value in values
            .into_iter()
            .chain(calls::IOCTL_REQUESTS.iter().copied())
        {
            let value = u64::from(value);
            argument_lists.push([value, 0, 0, 0, 0, 0]);
            argument_lists.push([0, value, 0, 0, 0, 0]);
            argument_lists.push([0, 0, 0, value, 0, 0]);
            argument_lists.push([value << 32; 6]);
            argument_lists.push([value | 1 << 32; 6]);
        }

        let program = program();
        let extremes = [0x3fff_ffff, 0x4000_0000, 0x4000_0001, u32::MAX];
        for number in (0..1024).chain(extremes) {
            for &arguments in &argument_lists {
                let expected = if FIRST_FOREIGN_NUMBER.is_some_and(|first| number >= first) {
                    TRAP
                } else if should_trace(number, arguments) {
                    TRACE
                } else {
                    ALLOW
                };
                assert_eq!(
                    evaluate(program, AUDIT_ARCH, number, arguments),
                    expected,
                    "call {number} with {arguments:x?}"
                );
                assert_eq!(evaluate(program, AUDIT_ARCH_I386, number, arguments), TRAP);
            }
        }
    }
}
