//! Reads the fault schedule that a specification names.

use std::borrow::Cow;

use swelkie_faults::ScheduleSpec;

use crate::error::UsageError;
use crate::options::{Key, RunSpec};
use crate::values::Faults;

#[doc(hidden)]
impl RunSpec {
    /// Returns the schedule, which is empty if there is none.
    ///
    /// # Errors
    /// Returns an error if the file of the schedule cannot be read or parsed.
    pub fn read_schedule(&self) -> Result<Cow<'_, ScheduleSpec>, UsageError> {
        match &self.faults {
            None => Ok(Cow::Owned(ScheduleSpec::default())),
            Some(Faults::Schedule(schedule)) => Ok(Cow::Borrowed(schedule)),
            Some(Faults::File(file)) => {
                let name = file.path().display().to_string();
                let text = file
                    .text()
                    .map_err(|error| UsageError::invalid_value(Key::Faults, &name, error))?;
                let schedule = swelkie_faults::parse(&name, text).map_err(UsageError::Schedule)?;
                Ok(Cow::Owned(schedule))
            }
        }
    }
}
