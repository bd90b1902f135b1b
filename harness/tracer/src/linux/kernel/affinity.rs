//! Pins the tracer and its tracees to one CPU. A ptrace stop is several times as expensive if they
//! run on different CPUs.

use std::sync::{Mutex, PoisonError};

use crate::system::kernel::sys::{self, Tid};

/// The CPUs that are in use by this process, with one entry per run.
static CPUS_IN_USE: Mutex<Vec<usize>> = Mutex::new(Vec::new());

/// A guard that pins the calling thread to one CPU.
pub(crate) struct PinnedCpu {
    cpu: usize,
    /// The thread's previous affinity mask.
    allowed: Vec<usize>,
}

impl PinnedCpu {
    /// Pins the calling thread to the CPU with the fewest runs. Prefers the current CPU, because
    /// the kernel chose it with knowledge of other processes.
    pub(crate) fn acquire() -> PinnedCpu {
        let allowed = sys::allowed_cpus();
        let current = sys::current_cpu();

        let mut in_use = CPUS_IN_USE.lock().unwrap_or_else(PoisonError::into_inner);
        let least_used = allowed.iter().copied().min_by_key(|&cpu| {
            let run_count = in_use.iter().filter(|&&used| used == cpu).count();
            (run_count, cpu != current)
        });
        let cpu = least_used.unwrap_or(current);
        in_use.push(cpu);

        sys::set_affinity(sys::CALLING_THREAD, &[cpu]);
        PinnedCpu { cpu, allowed }
    }

    /// Pins a process and its future children to the same CPU.
    pub(crate) fn pin_process(&self, process: Tid) {
        sys::set_affinity(process, &[self.cpu]);
    }
}

impl Drop for PinnedCpu {
    fn drop(&mut self) {
        let mut in_use = CPUS_IN_USE.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = in_use.iter().position(|&used| used == self.cpu) {
            in_use.swap_remove(index);
        }
        sys::set_affinity(sys::CALLING_THREAD, &self.allowed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_runs_use_different_cpus() {
        let allowed = sys::allowed_cpus();
        let first = std::thread::spawn(PinnedCpu::acquire).join().unwrap();
        let second = PinnedCpu::acquire();
        assert_eq!(sys::allowed_cpus(), [second.cpu]);
        assert!(first.cpu != second.cpu || allowed.len() == 1);
        drop(second);
        assert_eq!(sys::allowed_cpus(), allowed);
    }
}
