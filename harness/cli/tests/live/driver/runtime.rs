//! Tests of live runs that are started inside and outside a tokio runtime.

use super::script::{run, sh};
use crate::common::Run;

fn run_echo() {
    let run = Run::builtin("echo", "echo").nodes(2).patient();
    run.one_operation_per_node().report().assert_valid();
}

#[test]
fn runs_without_runtime() {
    run_echo();
}

#[tokio::test]
async fn runs_in_async_test() {
    run_echo();
}

#[tokio::test]
async fn runs_in_blocking_task() {
    tokio::task::spawn_blocking(run_echo).await.unwrap();
}

#[tokio::test]
#[should_panic(expected = "from the core")]
async fn panic_reaches_async_caller() {
    run(vec![sh("exec cat")], |_, _, _| panic!("from the core"));
}
