//! Tests of the engine through its interface to drivers, with scripted nodes in virtual time.

mod clients;
mod driver;
mod faults;
mod sockets;
mod startup;
