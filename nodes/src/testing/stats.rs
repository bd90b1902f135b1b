//! Statistics for tests that compare simulations with published results.

/// A mean with its standard error.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mean {
    pub mean: f64,
    pub error: f64,
}

impl Mean {
    /// Computes the mean and standard error of independent samples.
    pub(crate) fn from_samples(values: &[f64]) -> Mean {
        let count = values.len() as f64;
        let mean = values.iter().sum::<f64>() / count;
        let squares: f64 = values
            .iter()
            .map(|value| (value - mean) * (value - mean))
            .sum();
        let error = (squares / (count - 1.0) / count).sqrt();
        Mean { mean, error }
    }

    /// Asserts that the mean is within four standard errors of `target`, which was rounded to a
    /// multiple of `precision`. A correct mean fails about once in 16,000 tests.
    #[track_caller]
    pub(crate) fn assert_near(self, target: f64, precision: f64, label: &str) {
        let Mean { mean, error } = self;
        let bound = 4.0 * error + precision / 2.0;
        assert!(
            (mean - target).abs() <= bound,
            "{label}: {mean} is not {target} ± {bound}"
        );
    }
}
