//! Collects benchmark results other than times, which divan's table cannot show.

use std::sync::Mutex;

static NOTES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Records a line to print below the table.
pub(crate) fn add(note: String) {
    NOTES.lock().unwrap().push(note);
}

/// Prints the recorded lines.
pub(crate) fn print() {
    for note in NOTES.lock().unwrap().iter() {
        println!("{note}");
    }
}
