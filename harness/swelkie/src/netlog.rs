//! `--log-net-send` and `--log-net-recv`: messages as lines for people.
//!
//! Made from the journal's own lines, so that what is shown is what is recorded.

use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use swelkie_store::journal::{Event, InFlight, Lines, SentMessage};

/// Bodies longer than this are cut on the screen.
const SHOWN: usize = 1000;

/// Shows messages as they are sent and received.
pub struct NetLog {
    send: bool,
    recv: bool,
    /// As they will be shown.
    in_flight: InFlight<String>,
}

impl NetLog {
    /// Shows what is asked for.
    #[must_use]
    pub fn new(send: bool, recv: bool) -> NetLog {
        NetLog {
            send,
            recv,
            in_flight: InFlight::default(),
        }
    }

    /// Whether there is anything to do.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.send || self.recv
    }

    /// Reads whole lines of the journal; `show` gets the time and a line each.
    pub fn read(&mut self, journal: &[u8], show: &mut dyn FnMut(Time, &str)) {
        let mut lines = Lines::new(journal);
        while let Some(line) = lines.read().expect("memory can be read") {
            let record = line.record().expect("the journal writes records");
            let mut show = |text: &str| show(Time(record.at), text);
            match &record.event {
                Event::Send(message) => {
                    let text = shown(record.id, message);
                    if self.send {
                        show(&format!("send {text}"));
                    }
                    if self.recv {
                        self.in_flight.send(record.id, text);
                    }
                }
                Event::Deliver(message) if self.recv => {
                    let known = self.in_flight.follow(&record).cloned();
                    let said = || message.as_ref().map(|message| shown(record.id, message));
                    if let Some(text) = known.or_else(said) {
                        show(&format!("recv {text}"));
                    }
                }
                Event::Omit(what) => show(&format!("from here on {what}")),
                _ => {
                    self.in_flight.follow(&record);
                }
            }
        }
    }
}

fn shown(id: u64, message: &SentMessage) -> String {
    let dest = excerpt(message.dest.as_bytes(), SHOWN);
    let body = excerpt(message.body.unwrap_or(b"(body left out)"), SHOWN);
    format!("{} -> {dest} #{id} {body}", message.src)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_shown_when_it_is_sent_and_each_time_it_is_received() {
        let journal = concat!(
            r#"{"time":1,"event":"send","id":7,"src":"n0","dest":"n1","body":{"a":"\u001b"}}"#,
            "\n",
            r#"{"time":1,"event":"duplicate","id":7}"#,
            "\n",
            r#"{"time":2,"event":"deliver","id":7}"#,
            "\n",
            r#"{"time":3,"event":"deliver","id":7}"#,
            "\n"
        );
        let mut shown = Vec::new();
        let mut log = NetLog::new(true, true);
        log.read(journal.as_bytes(), &mut |time, line| {
            shown.push((time.nanos(), line.to_owned()))
        });
        let body = r#"n0 -> n1 #7 {"a":"\u001b"}"#;
        assert_eq!(
            shown,
            [
                (1, format!("send {body}")),
                (2, format!("recv {body}")),
                (3, format!("recv {body}"))
            ]
        );
    }
}
