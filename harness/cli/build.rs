//! Sets two `cfg` options that Cargo does not provide:
//!
//! - `unoptimized`, if the crate is built without optimization.
//! - `has_tracer`, without which the tests that simulate programs are reported as ignored.
//!
//! The other crates that need these options have a symlink to this script.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(unoptimized, has_tracer)");

    if is_set_to("OPT_LEVEL", "0") {
        println!("cargo::rustc-cfg=unoptimized");
    }

    let is_supported = is_set_to("CARGO_CFG_TARGET_OS", "linux")
        && (is_set_to("CARGO_CFG_TARGET_ARCH", "x86_64")
            || is_set_to("CARGO_CFG_TARGET_ARCH", "aarch64"));
    if is_supported {
        println!("cargo::rustc-cfg=has_tracer");
    }
}

fn is_set_to(variable: &str, expected: &str) -> bool {
    env::var(variable).is_ok_and(|value| value == expected)
}
