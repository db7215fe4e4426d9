"""What each reduction gains: `bench.reductions.ablation` and `bench.reductions.retries`."""
