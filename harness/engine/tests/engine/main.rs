//! Tests of the engine through its interface to drivers, with scripted nodes in virtual time.

mod clients;
mod driver;
mod faults;
mod operator;
mod servers;
mod sockets;
mod startup;
