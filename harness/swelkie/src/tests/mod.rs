//! Tests of complete simulated runs, with purpose-built nodes or at chosen interruption times.

mod answering;
mod archive;
mod early_stop;
mod excuses;
mod followers;
mod hangs;
mod heavy_traffic;
mod interruption;
mod limits;
mod links;
mod mutations;
mod observing;
mod patience;
mod ranges;
mod recovery;
mod requirements;
mod storms;
mod timing;
mod trials;
mod unanswered;
