//! The acceptor, which holds all persistent state.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::message::{Accepted, Ballot, Register, Rpc};
use crate::record_file::RecordFile;
use crate::variant::Variant;

/// The file of `[key, slot]` records. The last record of each key counts.
const SLOTS: &str = "slots";

/// The state of an acceptor for one key.
#[derive(Default, Serialize, Deserialize)]
struct Slot {
    promised: Ballot,
    accepted: Accepted,
}

/// An acceptor for all keys. The caller must call [`Acceptor::sync`] before it sends any message.
pub(crate) struct Acceptor {
    variant: Variant,
    slots: BTreeMap<String, Slot>,
    file: RecordFile,
}

impl Acceptor {
    pub(crate) fn open(directory: &Path, variant: Variant) -> io::Result<Acceptor> {
        let mut slots = BTreeMap::new();
        slots.extend(RecordFile::read::<(String, Slot)>(directory, SLOTS)?);

        let file = RecordFile::replace(directory, SLOTS, &slots)?;
        Ok(Acceptor {
            variant,
            slots,
            file,
        })
    }

    /// Returns the highest ballot that this acceptor has promised or accepted for `key`.
    pub(crate) fn highest_ballot(&self, key: &str) -> Ballot {
        match self.slots.get(key) {
            Some(slot) => slot.promised.max(slot.accepted.ballot),
            None => Ballot::default(),
        }
    }

    /// Handles `prepare`, and returns the reply. A repeated request gets another promise.
    pub(crate) fn prepare(&mut self, key: &str, ballot: Ballot) -> Rpc {
        let slot = self.slots.entry(key.to_owned()).or_default();
        if ballot < slot.promised {
            return Rpc::Rejected {
                promised: slot.promised,
            };
        }

        slot.promised = ballot;
        if self.variant != Variant::VolatilePromise {
            self.file.append((key, &slot));
        }
        Rpc::Promise {
            accepted: slot.accepted.clone(),
        }
    }

    /// Handles `accept`, and returns the reply.
    pub(crate) fn accept(&mut self, key: &str, ballot: Ballot, register: Register) -> Rpc {
        let slot = self.slots.entry(key.to_owned()).or_default();
        if ballot < slot.promised {
            return Rpc::Rejected {
                promised: slot.promised,
            };
        }

        if self.variant != Variant::AcceptKeepsPromise {
            slot.promised = ballot;
        }
        slot.accepted = Accepted { ballot, register };
        self.file.append((key, &slot));
        Rpc::AcceptOk
    }

    /// Makes all promises and accepted states durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.file.sync()
    }
}
