//! System calls that read and change [resource limits](crate::system::machine::limits), nice values
//! and CPU affinity.

use rustix::io::{Errno, Result};

use crate::system::Tracer;
use crate::system::calls::call::{Call, ThreadId};
use crate::system::kernel::inject::Injector;
use crate::system::kernel::proc;
use crate::system::machine::limits::Limit;
use crate::system::scheduler::thread::{ALL_CPUS, CallAction};

/// The arguments of `prlimit`. `getrlimit` and `setrlimit` each take a subset of them.
struct LimitRequest {
    /// The process as the program knows it, or 0 for the caller.
    pid: i32,
    resource: usize,
    new_address: Option<u64>,
    old_address: Option<u64>,
}

pub(super) fn prlimit(tracer: &mut Tracer, call: &Call) -> CallAction {
    let request = LimitRequest {
        pid: call.int_argument(0),
        resource: call.int_argument(1) as usize,
        new_address: call.pointer_argument(2),
        old_address: call.pointer_argument(3),
    };
    exchange_limit(tracer, call, &request).into()
}

pub(super) fn getrlimit(tracer: &mut Tracer, call: &Call) -> CallAction {
    let request = LimitRequest {
        pid: 0,
        resource: call.int_argument(0) as usize,
        new_address: None,
        old_address: Some(call.argument(1)),
    };
    exchange_limit(tracer, call, &request).into()
}

pub(super) fn setrlimit(tracer: &mut Tracer, call: &Call) -> CallAction {
    let request = LimitRequest {
        pid: 0,
        resource: call.int_argument(0) as usize,
        new_address: Some(call.argument(1)),
        old_address: None,
    };
    exchange_limit(tracer, call, &request).into()
}

fn exchange_limit(tracer: &mut Tracer, call: &Call, request: &LimitRequest) -> Result<i64> {
    let process = tracer.threads[find_thread(tracer, call, request.pid)?].process;
    let mut limits = tracer.processes[&process].limits;
    let old = limits.get(request.resource)?;

    if let Some(address) = request.new_address {
        let new = Limit::from_bytes(call.read(address).ok_or(Errno::FAULT)?);
        let real = limits.set(request.resource, new)?;

        // Make the thread set the real limit itself. The tracer is not allowed to change the limits
        // of a process that has switched to another user.
        let mut injector = Injector::new(call);
        let real_address = injector.stage(&real.to_bytes());
        let arguments = [request.pid as u64, request.resource as u64, real_address];
        injector.syscall(libc::SYS_prlimit64, &arguments)?;
        tracer.process_mut(process).limits = limits;
    }

    if let Some(address) = request.old_address {
        call.try_write(address, &old.to_bytes())?;
    }
    Ok(0)
}

/// Returns 20 minus the lowest nice value, as the kernel does.
pub(super) fn getpriority(tracer: &mut Tracer, call: &Call) -> CallAction {
    let result = prioritized_threads(tracer, call).map(|threads| {
        let lowest = threads.iter().map(|&id| tracer.threads[id].nice).min();
        i64::from(20 - lowest.unwrap_or(0))
    });
    result.into()
}

/// Only records the nice value. It has no effect, because one thread runs at a time.
pub(super) fn setpriority(tracer: &mut Tracer, call: &Call) -> CallAction {
    let result = prioritized_threads(tracer, call).map(|threads| {
        for id in threads {
            tracer.threads[id].nice = call.int_argument(2).clamp(-20, 19);
        }
        0
    });
    result.into()
}

/// Returns the threads that `getpriority` or `setpriority` refers to. A process group or a user
/// stands for the whole node.
fn prioritized_threads(tracer: &Tracer, call: &Call) -> Result<Vec<ThreadId>> {
    const PRIO_PROCESS: i32 = 0;
    const PRIO_PGRP: i32 = 1;
    const PRIO_USER: i32 = 2;

    match call.int_argument(0) {
        PRIO_PROCESS => Ok(vec![find_thread(tracer, call, call.int_argument(1))?]),
        PRIO_PGRP | PRIO_USER => Ok(tracer
            .threads
            .iter()
            .filter(|(_, thread)| thread.node == call.node)
            .map(|(id, _)| id)
            .collect()),
        _ => Err(Errno::INVAL),
    }
}

/// Returns the thread of the calling node that the program knows as `tid`, or the caller for 0.
fn find_thread(tracer: &Tracer, call: &Call, tid: i32) -> Result<ThreadId> {
    if tid == 0 {
        return Ok(call.thread);
    }
    tracer
        .threads
        .find(|thread| thread.node == call.node && proc::namespace_tid(thread.tid) == tid)
        .ok_or(Errno::SRCH)
}

/// Reports the first CPU of the thread's affinity mask, and NUMA node 0.
pub(super) fn getcpu(tracer: &mut Tracer, call: &Call) -> CallAction {
    let cpu = tracer.threads[call.thread].affinity.trailing_zeros();
    call.write(call.argument(0), &cpu.to_le_bytes());
    call.write(call.argument(1), &0_u32.to_le_bytes());
    CallAction::Return(0)
}

pub(super) fn sched_getaffinity(tracer: &mut Tracer, call: &Call) -> CallAction {
    let result = find_thread(tracer, call, call.int_argument(0)).and_then(|id| {
        let mask = u64::from(tracer.threads[id].affinity).to_le_bytes();
        if (call.argument(1) as u32 as usize) < mask.len() {
            return Err(Errno::INVAL);
        }
        call.try_write(call.argument(2), &mask)?;
        Ok(mask.len() as i64)
    });
    result.into()
}

/// Only records the mask. All tracees stay on the tracer's CPU.
pub(super) fn sched_setaffinity(tracer: &mut Tracer, call: &Call) -> CallAction {
    let result = find_thread(tracer, call, call.int_argument(0)).and_then(|id| {
        let [mask] = call.read(call.argument(2)).ok_or(Errno::FAULT)?;
        if mask & ALL_CPUS == 0 {
            return Err(Errno::INVAL);
        }
        tracer.threads[id].affinity = mask & ALL_CPUS;
        Ok(0)
    });
    result.into()
}
