package control

import (
	"context"
	"time"
)

// Incident is a past event that an operator should know of, such as a replaced disk. All members keep the same list.
type Incident struct {
	ID string `json:"id"`
	// Kind is replaced_disk, abandoned_writes, restarted_archive, archive_gap, healing, wrong_results, failed_sync,
	// undecided_dispute, unknown_database or other_cluster. Later releases may add others.
	Kind string    `json:"kind"`
	Time time.Time `json:"time"`
	// Node is the name of the member that it concerns, or empty for the whole cluster.
	Node   string `json:"node,omitempty"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Check is the health check that warns of it, or empty if it is only listed.
	Check string `json:"check,omitempty"`
	// MayHaveLostData is set if the warning lasts until an administrator acknowledges it. Others end after a day.
	MayHaveLostData bool `json:"may_have_lost_data,omitempty"`
	// Acknowledged is when the user AcknowledgedBy has ended the warning, or zero.
	Acknowledged   time.Time `json:"acknowledged,omitzero"`
	AcknowledgedBy string    `json:"acknowledged_by,omitempty"`
}

// IncidentRow is a row of the verbs incident_list and acknowledge.
type IncidentRow struct {
	Incident Incident `column:"incident,json"`
}

// Incidents returns the incidents that are warnings and those of the last seven days, the oldest first. It needs no
// quorum.
func (c Client) Incidents(ctx context.Context) ([]Incident, error) {
	return c.incidents(ctx, "incident_list")
}

// Acknowledge ends the warnings of incidents, and returns these. If an id is unknown, it ends none. It needs no quorum.
func (c Client) Acknowledge(ctx context.Context, ids ...string) ([]Incident, error) {
	return c.incidents(ctx, "acknowledge", ids...)
}

func (c Client) incidents(ctx context.Context, verb string, args ...string) (list []Incident, _ error) {
	rows, err := Query[IncidentRow](ctx, c, verb, args...)
	for _, row := range rows {
		list = append(list, row.Incident)
	}
	return list, err
}
