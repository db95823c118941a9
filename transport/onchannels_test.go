package transport

import "testing"

// Sessions on channels behave like those with their own connection.
func TestOnChannels(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"Session": TestSession, "LastWordsArrive": TestLastWordsArrive, "SessionContextEnds": TestSessionContextEnds,
		"NodeClosesWithLastWords": TestNodeClosesWithLastWords, "NodeDies": TestNodeDies, "SessionLimit": TestSessionLimit,
		"FirstFrameTimeout": TestFirstFrameTimeout, "LaterFramesHaveNoDeadline": TestLaterFramesHaveNoDeadline,
		"FirstFrameIsSmall": TestFirstFrameIsSmall, "OversizedFrames": TestOversizedFrames, "GarbageFrame": TestGarbageFrame,
		"SlowReaderBlocksOnlyItself": TestSlowReaderBlocksOnlyItself, "CloseBreaksOff": TestCloseBreaksOff,
		"LargeRequestsOfOneUser": TestLargeRequestsOfOneUser, "RetiredAuthorityEndsConnections": TestRetiredAuthorityEndsConnections,
	} {
		t.Run(name, test)
	}
}
