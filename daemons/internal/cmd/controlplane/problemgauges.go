package controlplane

import (
	"maps"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
)

// These limits bound the series of each code, because one fault can affect every card of a fleet.
const (
	maxProblemSeries     = 100
	maxCardProblemSeries = 1000
)

// problemClass identifies the root causes that are counted together.
type problemClass struct {
	code     fleet.Code
	severity fleet.Severity
}

// problemPlace holds the labels that tell the problems of one class apart.
type problemPlace struct{ host, address, deviceType string }

// problemPlaces maps each place of a class to whether its problem has lasted.
type problemPlaces map[problemPlace]bool

// addProblems includes the problems that are still settling, because the alert rules wait by themselves.
func addProblems(add addSample, causes []fleet.Problem) {
	classes := map[problemClass]problemPlaces{}
	for _, kind := range fleet.ListKinds() {
		classes[problemClass{kind.Code, kind.Severity}] = problemPlaces{}
	}
	for _, group := range fleet.GroupByCause(causes) {
		p := group[0]
		class := problemClass{p.Code, p.Severity}
		if classes[class] == nil {
			classes[class] = problemPlaces{}
		}
		place := problemPlace{p.Host, p.Card, p.DeviceType}
		classes[class][place] = classes[class][place] || !p.IsSettling
	}
	for class, places := range classes {
		add("cyborg_fleet_problems", len(places), string(class.code), string(class.severity))
		for place, n := range places.selectSeries() {
			add("cyborg_problem", n, place.host, place.address, place.deviceType, string(class.code), string(class.severity))
		}
	}
}

// selectSeries returns at most maxProblemSeries values. If more problems have lasted, one series without a place counts them.
// The brief problems of a busy fleet never form that series, because it would persist although each of them ends.
func (places problemPlaces) selectSeries() map[problemPlace]int {
	selected := slices.Collect(maps.Keys(places))
	if len(selected) > maxProblemSeries {
		selected = slices.DeleteFunc(selected, func(place problemPlace) bool { return !places[place] })
	}
	if len(selected) > maxProblemSeries {
		return map[problemPlace]int{{}: len(selected)}
	}
	series := map[problemPlace]int{}
	for _, place := range selected {
		series[place] = 1
	}
	return series
}

func addCardProblems(add addSample, causes []fleet.Problem) {
	type series struct{ host, address, code string }
	isAdded := map[series]bool{} // a repeated series would fail the whole scrape
	counts := map[fleet.Code]int{}
	for _, p := range causes {
		key := series{p.Host, p.Address, string(p.Code)}
		if p.Code.Health() == "" || isAdded[key] || counts[p.Code] == maxCardProblemSeries {
			continue
		}
		isAdded[key] = true
		counts[p.Code]++
		add("cyborg_card_problem", 1, p.Host, p.Address, string(p.Code.Health()), string(p.Code))
	}
}
