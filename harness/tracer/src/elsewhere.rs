//! Systems on which no program can be traced: all but Linux on x86-64.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::process::Command;

use crate::{Exit, Halt, Start};

/// Nothing waits at a gate here.
pub fn gate(_: &mut Command, _: impl FnMut(OwnedFd) -> io::Result<()> + Send + Sync + 'static) {}

/// There is none.
pub struct Tracer(Infallible);

#[allow(missing_docs, reason = "as on Linux")]
impl Tracer {
    pub fn new() -> io::Result<Tracer> {
        let text = "programs run in virtual time on x86-64 Linux only";
        Err(io::Error::new(io::ErrorKind::Unsupported, text))
    }
    pub fn attach(&mut self, _: Start) -> io::Result<usize> {
        match self.0 {}
    }
    pub fn write(&mut self, _: usize, _: &[u8]) {
        match self.0 {}
    }
    pub fn request(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn close_stdin(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn take_output(&mut self, _: usize) -> Vec<u8> {
        match self.0 {}
    }
    pub fn take_errors(&mut self, _: usize) -> Vec<u8> {
        match self.0 {}
    }
    pub fn take_calls(&mut self, _: usize) -> Vec<String> {
        match self.0 {}
    }
    pub fn closed(&self, _: usize) -> (bool, bool) {
        match self.0 {}
    }
    pub fn is_endless(&self, _: usize) -> bool {
        match self.0 {}
    }
    pub fn exit(&self, _: usize) -> Option<Exit> {
        match self.0 {}
    }
    pub fn terminate(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn kill(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn continue_stopped(&mut self, _: usize) -> bool {
        match self.0 {}
    }
    pub fn restore_synced(&mut self, _: usize) -> io::Result<()> {
        match self.0 {}
    }
    pub fn run(&mut self, _: usize, _: u64, _: u64, _: &mut dyn FnMut() -> bool) -> (Halt, u64) {
        match self.0 {}
    }
    pub fn next(&self, _: usize) -> Option<u64> {
        match self.0 {}
    }
    pub fn set_clock(&mut self, _: usize, _: u64, _: u64, _: i64) {
        match self.0 {}
    }
    pub fn hides_processor(&self) -> bool {
        match self.0 {}
    }
    pub fn disturbances(&self) -> &BTreeMap<String, u64> {
        match self.0 {}
    }
}
