//! Statistics for tests that compare simulations with published results.

/// A mean with its standard error.
#[derive(Clone, Copy, Debug)]
pub struct Mean {
    pub mean: f64,
    pub error: f64,
}

impl Mean {
    /// Of independent observations.
    pub fn of(values: &[f64]) -> Mean {
        let count = values.len() as f64;
        let mean = values.iter().sum::<f64>() / count;
        let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
        let error = (squares / (count - 1.0) / count).sqrt();
        Mean { mean, error }
    }

    /// Fails if a target printed with this last digit is further off than four standard
    /// errors, which by chance happens once in 16,000 times.
    #[track_caller]
    pub fn assert_near(self, target: f64, last_digit: f64, what: &str) {
        let Mean { mean, error } = self;
        let bound = 4.0 * error + last_digit / 2.0;
        assert!(
            (mean - target).abs() <= bound,
            "{what}: {mean} is not {target} ± {bound}"
        );
    }
}
