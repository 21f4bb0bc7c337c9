package cluster

// SplitRank decides which node of a pair survives a split in which both are healthy.
type SplitRank struct {
	Drained bool   // a drained node loses to one that is not drained
	Weight  uint16 // otherwise the higher weight wins
}
