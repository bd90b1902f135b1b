//! Benchmark results other than times, which divan's table has no place for.

use std::sync::Mutex;

static NOTES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Records a line to print below the table.
pub fn add(note: String) {
    NOTES.lock().unwrap().push(note);
}

/// Prints the recorded lines.
pub fn print() {
    for note in NOTES.lock().unwrap().iter() {
        println!("{note}");
    }
}
