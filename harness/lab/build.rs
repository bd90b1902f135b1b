//! Passes the optimization level to the crate, because Cargo has no `cfg` option for it.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    let level = std::env::var("OPT_LEVEL").expect("Cargo sets OPT_LEVEL");
    println!("cargo::rustc-env=OPT_LEVEL={level}");
}
