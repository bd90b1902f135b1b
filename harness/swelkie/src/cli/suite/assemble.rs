//! From a suite file to rungs that can be played. Everything is checked before the first
//! run: options, programs, schedules, assertions.

use std::ffi::{OsStr, OsString};
use std::ops::Range;
use std::path::Path;

use swelkie_protocol::text::mistake::{Mistake, Source};
use swelkie_protocol::text::{closest, hint};

use super::SuiteArguments;
use super::keys::{OptionKeys, Setting, said};
use super::play::Suite;
use super::rung::merged;
use crate::cli::Failure;
use crate::cli::arguments::TestArguments;
use crate::cli::test::drawn_seed;
use crate::suite::file::{self, File, RungBlock, SeedsAsked};
use crate::suite::{self, Rung, SHIPPED, Seeds};

/// Reads the file and makes its rungs.
pub fn assemble(arguments: &SuiteArguments, command: &[OsString]) -> Result<Suite, Failure> {
    let path = &arguments.file;
    let shown = path.display().to_string();
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let shipped = suite::shipped(&shown).filter(|_| !path.exists());
    let (text, name, prefix) = match shipped {
        Some((text, prefix)) => (text.to_owned(), shown.clone(), prefix),
        None => (read(path)?, stem.into_owned(), ""),
    };
    let (file, mistakes) = file::parse(&shown, &text);
    // What could not be read is no reason for a second complaint.
    let whole = mistakes.is_empty();
    let chosen = match whole {
        true => chosen(&file, prefix, &arguments.only)?,
        false => (0..file.rungs.len()).collect(),
    };
    let directory = path.parent().unwrap_or(Path::new(""));
    let keys = OptionKeys::new(directory);
    let mut maker = Maker {
        given: keys.given(command),
        keys,
        program: &command[0],
        drawn: drawn_seed(),
        mistakes,
        foreign: Vec::new(),
        file: &file,
        shipped: shipped.is_some(),
    };
    let rungs = maker.rungs(&chosen, whole);
    let Maker {
        mistakes, foreign, ..
    } = maker;
    conclude(&file.source, mistakes, foreign).map_err(Failure::Usage)?;
    Ok(Suite {
        name: file.name.clone().unwrap_or(name),
        rungs,
        budget: file.budget,
    })
}

fn read(path: &Path) -> Result<String, Failure> {
    std::fs::read_to_string(path).map_err(|error| {
        let names: Vec<&str> = SHIPPED.iter().map(|suite| suite.0).collect();
        let shown = path.display().to_string();
        let begin = shown.split('/').next().unwrap_or_default();
        Failure::Usage(format!(
            "{shown} cannot be read: {error}{}\n\
             expected a suite, a TOML file (swelkie suite --help shows one), or one that comes with Swelkie: {}",
            hint(begin, names.iter().copied()),
            names.join(", "),
        ))
    })
}

/// All mistakes in one text; those of other files last.
fn conclude(source: &Source, mistakes: Vec<Mistake>, foreign: Vec<String>) -> Result<(), String> {
    let mut messages = match source.judge(mistakes) {
        Ok(_) => Vec::new(),
        Err(mistakes) => mistakes.messages,
    };
    messages.extend(foreign);
    match messages.is_empty() {
        true => Ok(()),
        false => Err(messages.join("\n\n")),
    }
}

/// The indices of the rungs that are played: those whose names begin so, and are wanted.
fn chosen(file: &File, prefix: &str, only: &[String]) -> Result<Vec<usize>, Failure> {
    let names: Vec<&str> = file.rungs.iter().map(RungBlock::called).collect();
    let begins = |index: &usize| names[*index].starts_with(prefix);
    let begin: Vec<usize> = (0..names.len()).filter(begins).collect();
    if begin.is_empty() && !names.is_empty() {
        return Err(Failure::Usage(format!(
            "{}: no rung's name begins with `{prefix}`; there are:\n  {}",
            file.source.name,
            names.join("\n  ")
        )));
    }
    if only.is_empty() {
        return Ok(begin);
    }
    if let Some(stranger) = only.iter().find(|name| !names.contains(&name.as_str())) {
        let shown = swelkie_protocol::text::excerpt(stranger.as_bytes(), 60);
        let guess = closest(stranger, names.iter().copied());
        let guess = guess.map(|name| format!("; did you mean \"{name}\"?"));
        return Err(Failure::Usage(format!(
            "--only \"{shown}\": there is no such rung{} (there are {})",
            guess.unwrap_or_default(),
            swelkie_protocol::text::excerpt(names.join(", ").as_bytes(), 400)
        )));
    }
    let wanted = |index: &usize| only.iter().any(|name| name == names[*index]);
    Ok(begin.into_iter().filter(wanted).collect())
}

struct Maker<'a> {
    keys: OptionKeys,
    /// What the command line says goes before what the file says.
    given: Vec<Setting>,
    program: &'a OsStr,
    /// The base seed if nobody names one.
    drawn: u64,
    mistakes: Vec<Mistake>,
    /// Mistakes in other files, such as a schedule of faults.
    foreign: Vec<String>,
    file: &'a File<'a>,
    /// Whether it comes with Swelkie: then the command line says what is tested, and how.
    shipped: bool,
}

impl Maker<'_> {
    fn rungs(&mut self, chosen: &[usize], whole: bool) -> Vec<Rung> {
        let file = self.file;
        let defaults = self
            .keys
            .read(&file.defaults.options, "[defaults]", &mut self.mistakes);
        let mut rungs = Vec::new();
        for &index in chosen {
            let block = &file.rungs[index];
            let before = self.mistakes.len();
            let mut own = self
                .keys
                .read(&block.options, "this rung", &mut self.mistakes);
            own = merged(&own, &self.given).into_iter().cloned().collect();
            // Whatever is missing may be what could not be read.
            if self.mistakes.len() > before || !whole {
                continue;
            }
            let mut settings = merged(&defaults, &own);
            let given = |key: &str| settings.iter().any(|setting| setting.key == key);
            let explorable = given("sim") && given("bin");
            settings.retain(|one| one.key != "explore" || explorable || !self.shipped);
            let rung = self.rung(block, &settings);
            rungs.extend(rung.map(|rung| Rung {
                needs: block.needs.as_ref().and_then(|needs| {
                    let needed = |&at: &usize| file.rungs[at].called() == needs.get_ref();
                    chosen.iter().position(needed)
                }),
                ..rung
            }));
        }
        rungs
    }

    fn rung(&mut self, block: &RungBlock, settings: &[&Setting]) -> Option<Rung> {
        let seeds = |test: &TestArguments| self.seeds(block, test);
        let made = self
            .keys
            .rung(block.called(), settings, self.program, seeds);
        let rung = match made {
            Ok((rung, _)) => rung,
            Err(text) => return self.wrong(block, settings, &text),
        };
        let defaults = &self.file.defaults;
        let expect = block.expect.as_ref().or(defaults.expect.as_ref());
        Some(Rung {
            repeat: block.repeat.or(defaults.repeat).unwrap_or(1),
            expect: expect.cloned().unwrap_or_default(),
            budget: block.budget.or(defaults.budget),
            ..rung
        })
    }

    fn seeds(&self, block: &RungBlock, test: &TestArguments) -> Seeds {
        let file = self.file;
        let base = test.faults.seed.or(file.seed).unwrap_or(self.drawn);
        let asked = block.seeds.as_ref().or(file.defaults.seeds.as_ref());
        let seeds = match asked {
            None => Seeds::List(vec![base]),
            Some(SeedsAsked::These(seeds)) => seeds.clone(),
            Some(&SeedsAsked::Count(count)) => Seeds::From {
                first: base,
                count: Some(count),
                during: None,
            },
        };
        let stress = test.sweeping.seeds(seeds.get(0).unwrap_or(base));
        stress.unwrap_or(seeds)
    }

    /// Something is wrong with the rung as a whole, or with what a key means beside others.
    fn wrong<T>(&mut self, block: &RungBlock, settings: &[&Setting], text: &str) -> Option<T> {
        let name = block.called();
        if text.starts_with("error: ") {
            self.foreign.push(format!("{text}\n    = in rung `{name}`"));
            return None;
        }
        let span = mentioned(text, settings).unwrap_or_else(|| {
            let span = block.name.as_ref().map(|name| name.span());
            span.unwrap_or_else(|| block.span.clone())
        });
        let mistake = Mistake::at(span, format!("rung `{name}` cannot be run"));
        self.mistakes.push(said(mistake, text));
        None
    }
}

/// The key that a complaint speaks of.
fn mentioned(text: &str, settings: &[&Setting]) -> Option<Range<usize>> {
    let flags = text.split("--").skip(1).map(|rest| {
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        &rest[..end.unwrap_or(rest.len())]
    });
    let found = flags.filter_map(|flag| settings.iter().find(|one| one.key == flag));
    found.map(|setting| setting.span.clone()).next()
}
